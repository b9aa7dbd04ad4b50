//! Changes. A form leads to a dry run, and only the command of that dry run can be confirmed.

mod acls;
mod configs;
mod encoding;
mod execute;
mod form;
mod groups;
mod limits;
mod records;
mod schemas;
mod topics;

use std::collections::BTreeMap;
use std::time::Duration;

use axum::http::StatusCode;
use cli_admin::group::GroupCommand;

use crate::audit_events;
use crate::command_line::{CommandLine, FormCommand};
use crate::request::{PageRequest, Params, within};
use crate::sessions::{Plan, Preview};
use crate::ui::form::{Field, deletion_form, post_form};
use crate::ui::markup::{Markup, Tone, link, muted};
use crate::ui::page::{Page, PageError};
use crate::ui::panels::{Card, banner, buttons, notice, paragraph};
use execute::{execute, is_deletion, secret_key};
use form::ChangeForm;

const FORMS: [ChangeForm; 13] = [
    topics::CREATE,
    topics::ADD_PARTITIONS,
    topics::DELETE_RECORDS,
    topics::DELETE,
    configs::SET,
    records::PRODUCE,
    records::RESEND,
    records::REPLAY,
    groups::RESET_OFFSETS,
    groups::DELETE,
    schemas::REGISTER,
    acls::CREATE,
    acls::DELETE,
];

const DRY_RUN_TIMEOUT: Duration = Duration::from_secs(15);
/// Longer than the 30 s that the cluster gets for a change.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(45);
/// A replay writes as many records as its dry run could read.
const REPLAY_TIMEOUT: Duration = Duration::from_mins(10);

/// Shows a form and, once it is posted, its dry run.
pub async fn preview(request: &PageRequest) -> Result<Page, PageError> {
    check_writable(request)?;
    let form = FORMS.iter().find(|form| form.path == request.path);
    let form =
        form.ok_or_else(|| PageError::new(StatusCode::NOT_FOUND, "The console has no such change."))?;
    let page = Page::new(form.section, form.title);
    let editor = |title, params: &Params| {
        Card::new("form", title).around([post_form(
            form.path,
            &request.session.csrf_token,
            (form.fields)(params),
            "Show the dry run",
        )])
    };
    if !request.is_post || !request.params.get("edit").is_empty() {
        return Ok(page.with([editor(
            "Nothing changes until you confirm the dry run",
            &request.params,
        )]));
    }
    if let Some(key) = (form.command)(&request.params)
        .and_then(|line| line.parse())
        .ok()
        .as_ref()
        .and_then(secret_key)
    {
        let error = PageError::invalid(format!(
            "{key} is secret or unknown, and the console shows no secrets. Set it with `millrace config set`."
        ));
        return Ok(page.with_error(&error).with([editor("Edit", &Params::default())]));
    }
    Ok(dry_run(request, form)
        .await
        .unwrap_or_else(|error| page.with_error(&error).with([editor("Edit", &request.params)])))
}

/// The page has no field to edit, because a confirmation would ignore the edit.
async fn dry_run(request: &PageRequest, form: &ChangeForm) -> Result<Page, PageError> {
    let mut line = (form.command)(&request.params)?;
    let mut warnings = Vec::new();
    if form.path == records::PRODUCE.path {
        (line, warnings) = encoding::add_options(request, line).await?;
    }
    let command = line.clone().flag("dry-run").parse()?;
    if let FormCommand::Group(GroupCommand::ResetOffsets(_)) = command {
        line = line.flag("execute");
    }
    let mut topics = named_topics(request);
    let outcome = within(
        DRY_RUN_TIMEOUT,
        execute(&request.conn_config(), command, Plan::Command),
    )
    .await?;
    for name in outcome.topics {
        topics.extend(topic_id(request, &name).map(|id| (name, id)));
    }
    let plan = outcome.plan;
    let losses = outcome.losses;
    if let Plan::Record(encoded) = &plan {
        line = encoding::pin_versions(line, encoded);
    }
    let shown = terminal_equivalent(request, &line);
    let deletes = is_deletion(&line.parse()?, losses.as_ref());
    let id = request.session.previews.add(Preview {
        line,
        topics,
        plan,
        losses,
    });
    let csrf_token = &request.session.csrf_token;
    let preview = vec![Field::hidden("preview", &id)];
    let confirm = if deletes {
        warnings.insert(0, notice(Tone::Bad, "This is a deletion, and cannot be undone."));
        deletion_form("/confirm", csrf_token, preview, "Confirm the deletion")
    } else {
        post_form("/confirm", csrf_token, preview, "Confirm")
    };
    let mut fields: Vec<_> = (form.fields)(&request.params)
        .into_iter()
        .map(Field::hide)
        .collect();
    fields.push(Field::hidden("edit", "true"));
    let edit = post_form(form.path, csrf_token, fields, "Edit");
    let card = Card::new("dry-run", "Dry run")
        .note("nothing has changed yet")
        .around(
            warnings
                .into_iter()
                .chain(outcome.blocks)
                .chain([shown, buttons([confirm, edit])]),
        );
    Ok(Page {
        preview: Some(id),
        ..Page::new(form.section, form.title).with([card])
    })
}

/// Shows the response to a posted form, as often as the browser asks for it.
pub fn result(request: &PageRequest) -> Result<Page, PageError> {
    let page = request.session.results.get(request.params.get("id"));
    let mut page = page.ok_or_else(|| {
        PageError::new(
            StatusCode::GONE,
            "This result is no longer kept. The history shows what was changed.",
        )
    })?;
    if let Some(id) = &page.preview
        && request.session.previews.get(id).is_none()
    {
        page.blocks = vec![notice(
            Tone::Neutral,
            "This dry run was already confirmed, or is too old.",
        )];
    }
    Ok(page)
}

/// Makes a change whose dry run the user has seen.
pub async fn confirm(request: &PageRequest) -> Result<Page, PageError> {
    check_writable(request)?;
    let preview = request
        .session
        .previews
        .take(request.params.get("preview"))
        .ok_or_else(|| {
            PageError::new(
                StatusCode::CONFLICT,
                "This dry run was already confirmed, or is too old. Nothing was changed now.",
            )
        })?;
    check_within_dry_run(request, &preview).await?;
    let Preview { line, plan, .. } = preview;
    let page = Page::new("", "Change");
    let command = line.parse()?;
    let timeout = if let FormCommand::Replay(_) = command {
        REPLAY_TIMEOUT
    } else {
        CHANGE_TIMEOUT
    };
    let audited = audit_events::change(request, &line);
    match within(timeout, execute(&request.conn_config(), command, plan)).await {
        Ok(outcome) => {
            audited.finish_with(None);
            let subject = paragraph(link(outcome.subject.label, outcome.subject.href));
            let body = outcome
                .blocks
                .into_iter()
                .chain([terminal_equivalent(request, &line), subject]);
            Ok(page.with([
                banner(Tone::Good, "Done", "The cluster has accepted the change."),
                Card::new("result", "Result").around(body),
            ]))
        }
        Err(mut error) => {
            if error.status == StatusCode::GATEWAY_TIMEOUT {
                error.message += " The change may still be applied, so check before you retry.";
            } else {
                audited.finish_with(Some(error.status.to_string()));
            }
            Ok(page.with_error(&error).with([request.command(&line)]))
        }
    }
}

async fn check_within_dry_run(request: &PageRequest, preview: &Preview) -> Result<(), PageError> {
    for (name, id) in &preview.topics {
        if topic_id(request, name).as_ref() != Some(id) {
            return Err(PageError::new(
                StatusCode::CONFLICT,
                format!("The topic {name} of this dry run has been deleted since. Nothing was changed."),
            ));
        }
    }
    let Some(shown) = &preview.losses else {
        return Ok(());
    };
    let command = preview.line.clone().flag("dry-run").parse()?;
    let repeated = within(
        DRY_RUN_TIMEOUT,
        execute(&request.conn_config(), command, preview.plan.clone()),
    )
    .await?;
    if let Some(now) = &repeated.losses
        && let Some(what) = limits::first_increase(shown, now)
    {
        return Err(PageError::new(
            StatusCode::CONFLICT,
            format!(
                "This change would now affect more than its dry run showed: {what}. Nothing was changed. Stop the \
                 clients that cause this and repeat the dry run, or run the command in a terminal."
            ),
        ));
    }
    Ok(())
}

/// Returns the ID of each existing topic that a field of the form names.
fn named_topics(request: &PageRequest) -> BTreeMap<String, String> {
    let params = &request.params;
    let mut names = vec![params.get("topic").trim(), params.get("to").trim()];
    names.extend(params.get("target").trim().strip_prefix("topic:"));
    let selectors = params.get("topics").split_whitespace();
    names.extend(selectors.filter_map(|selector| selector.split([':', ',']).next()));
    let with_id = |name: &str| Some((name.to_owned(), topic_id(request, name)?));
    names.into_iter().filter_map(with_id).collect()
}

fn topic_id(request: &PageRequest, name: &str) -> Option<String> {
    Some(request.console.monitor.state.lock().topic(name)?.id.clone())
}

fn terminal_equivalent(request: &PageRequest, line: &CommandLine) -> Markup {
    Markup::from_iter([paragraph(muted("The same in a terminal:")), request.command(line)])
}

fn check_writable(request: &PageRequest) -> Result<(), PageError> {
    if request.console.settings.is_read_only {
        Err(PageError::forbidden(
            "This console was started with `--read-only`, so it makes no changes.",
        ))
    } else {
        Ok(())
    }
}
