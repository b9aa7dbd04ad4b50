//! Changes. A form leads to a dry run, and only the command of that dry run can be confirmed.

mod execute;
mod forms;

use std::time::Duration;

use axum::http::StatusCode;

use crate::command_line::{CommandLine, FormCommand};
use crate::request::{PageRequest, Params, within};
use crate::ui::form::{Field, post_form};
use crate::ui::markup::{Markup, Tone, link, muted};
use crate::ui::page::{Page, PageError};
use crate::ui::panels::{Card, banner, paragraph};
use execute::{execute, secret_key};
use forms::{ChangeForm, FORMS};

const DRY_RUN_TIMEOUT: Duration = Duration::from_secs(15);
/// Longer than the 30 s that the cluster gets for a change.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(45);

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
    if !request.is_post {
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
    let page = match dry_run(request, form).await {
        Ok(card) => page.with([card]),
        Err(error) => page.with_error(&error),
    };
    Ok(page.with([editor("Edit", &request.params)]))
}

async fn dry_run(request: &PageRequest, form: &ChangeForm) -> Result<Markup, PageError> {
    let line = (form.command)(&request.params)?;
    let command = line.clone().flag("dry-run").parse()?;
    let line = if let FormCommand::Group(_) = command {
        line.flag("execute")
    } else {
        line
    };
    let outcome = within(DRY_RUN_TIMEOUT, execute(&request.conn_config(), command)).await?;
    let shown = terminal_equivalent(request, &line);
    let preview = Field::hidden("preview", &request.session.add_preview(line));
    let confirm = post_form("/confirm", &request.session.csrf_token, vec![preview], "Confirm");
    Ok(Card::new("dry-run", "Dry run")
        .note("nothing has changed yet")
        .around(outcome.blocks.into_iter().chain([shown, confirm])))
}

/// Makes a change whose dry run the user has seen.
pub async fn confirm(request: &PageRequest) -> Result<Page, PageError> {
    check_writable(request)?;
    let line = request
        .session
        .take_preview(request.params.get("preview"))
        .ok_or_else(|| {
            PageError::new(
                StatusCode::CONFLICT,
                "This dry run was already confirmed, or is too old. Nothing was changed now.",
            )
        })?;
    let page = Page::new("", "Change");
    match within(CHANGE_TIMEOUT, execute(&request.conn_config(), line.parse()?)).await {
        Ok(outcome) => {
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
            }
            Ok(page.with_error(&error).with([request.command(&line)]))
        }
    }
}

fn terminal_equivalent(request: &PageRequest, line: &CommandLine) -> Markup {
    [paragraph(muted("The same in a terminal:")), request.command(line)]
        .into_iter()
        .collect()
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
