//! The subjects of the schema registry, and the differences between their versions.

use std::time::Duration;

use askama::Template;
use cli_admin::schema::diff::{diff_lines, readable_lines};
use cli_client::client::Client;
use cli_client::schemas::{Registry, SchemaVersion, SubjectSummary, encode, referenced_subject};
use cli_io::error::CliError;
use cli_io::terminal::escape_control;
use serde_json::Value;

use crate::request::{PageRequest, within};
use crate::ui::form::{Field, filter_form};
use crate::ui::format;
use crate::ui::href::Href;
use crate::ui::markup::{Markup, Tone, badge, code, link, prose, text};
use crate::ui::page::{Page, PageError};
use crate::ui::panels::{Card, paragraph, stats};
use crate::ui::table::Table;

const REGISTER_LABEL: &str = "Check or register a schema";
const TIMEOUT: Duration = Duration::from_secs(20);
const LINES_MAX: usize = 5000;

/// Lines of a schema or of a diff, each with its CSS class.
#[derive(Template)]
#[template(path = "source.html")]
struct Source {
    lines: Vec<(&'static str, String)>,
}

/// What the page of a subject shows.
struct SubjectView {
    numbers: Vec<i32>,
    shown: SchemaVersion,
    earlier: Option<SchemaVersion>,
    config: Value,
}

/// Lists the subjects that the user may read.
pub async fn list(request: &PageRequest) -> Result<Page, PageError> {
    let query = async {
        let mut client = Client::connect(&request.conn_config()).await?;
        let mut registry = Registry(&mut client);
        if registry.is_enabled().await? {
            registry.subjects(false).await.map(Some)
        } else {
            Ok(None)
        }
    };
    let page = Page::new("/schemas", "Schemas");
    let Some(mut subjects) = within(TIMEOUT, query).await? else {
        let hint = "This cluster has no schema registry. Set `schema.registry.listener` on every broker to turn it on.";
        return Ok(page.with([Card::new("subjects", "No schema registry").around([paragraph(prose(hint))])]));
    };
    let filter = request.params.get("filter").trim().to_lowercase();
    let page = page.action(REGISTER_LABEL, Href::new("/change/schema"));
    subjects.retain(|summary| summary.subject.to_lowercase().contains(&filter));
    let empty = if filter.is_empty() {
        "There are no subjects yet. Serializers register them, and so does `millrace schema register`."
    } else {
        "No subject matches."
    };
    let row = |summary: &SubjectSummary| {
        vec![
            link(&summary.subject, subject_href(&summary.subject)),
            badge(Tone::Neutral, summary.schema_type.name()),
            text(summary.version),
            text(summary.id),
            text(&summary.compatibility),
        ]
    };
    let table = Table::new(
        &["subject", "type", "latest version", "ID", "compatibility"],
        prose(empty),
    )
    .numeric(2..4);
    let card = Card::new("subjects", "Subjects").note(&format::count(subjects.len()));
    let form = filter_form(
        "/schemas",
        vec![request.params.field("filter", "Name contains")],
        "Filter",
    );
    Ok(page.with([
        form,
        card.around([table.page(request.position("page"), &subjects, row)]),
    ]))
}

/// Shows a version of a subject, and how it differs from an earlier one.
pub async fn subject(request: &PageRequest) -> Result<Page, PageError> {
    let params = &request.params;
    let name = params.get("name");
    let query = fetch(request, name, params.number("version")?, params.number("from")?);
    let SubjectView {
        numbers,
        shown,
        earlier,
        config,
    } = within(TIMEOUT, query).await?;
    let summary = stats(vec![
        ("Type", text(shown.schema.schema_type)),
        (
            "Version",
            if shown.deleted {
                badge(Tone::Warning, &format!("{}, deleted", shown.version))
            } else {
                text(shown.version)
            },
        ),
        ("ID", text(shown.id)),
        (
            "Compatibility",
            text(config["compatibilityLevel"].as_str().unwrap_or_default()),
        ),
    ]);
    let choices = |default: &str| {
        [(String::new(), default.to_owned())].into_iter().chain(
            numbers
                .iter()
                .rev()
                .map(|number| (number.to_string(), number.to_string())),
        )
    };
    let fields = vec![
        Field::hidden("name", name),
        params.field("version", "Version").options(choices("latest")),
        params
            .field("from", "Compared with")
            .options(choices("the previous")),
    ];
    let differences = earlier.map(|earlier| {
        let lines = diff_lines(&earlier.schema, &shown.schema);
        let body = if lines.is_empty() {
            paragraph(text("The schemas are the same."))
        } else {
            source(lines, diff_class)
        };
        Card::new("differences", "Differences")
            .note(&format!("from version {} to {}", earlier.version, shown.version))
            .around([body])
    });
    let schema = Card::new("schema", "Schema").around([source(readable_lines(&shown.schema), |_| "")]);
    let page = Page::new("/schemas", name)
        .action(REGISTER_LABEL, Href::new("/change/schema").with("subject", name))
        .with([
            filter_form("/subject", fields, "Show"),
            Card::new("summary", "Summary").around([summary]),
        ]);
    Ok(page.with(differences).with(references(&shown)).with([schema]))
}

async fn fetch(
    request: &PageRequest,
    name: &str,
    version: Option<i32>,
    from: Option<i32>,
) -> Result<SubjectView, CliError> {
    let mut client = Client::connect(&request.conn_config()).await?;
    let mut registry = Registry(&mut client);
    let shown = registry.version(name, version).await?;
    let numbers = registry.version_numbers(name, shown.deleted).await?;
    let earlier = match from.or_else(|| numbers.iter().copied().rfind(|number| *number < shown.version)) {
        Some(number) => Some(registry.version(name, Some(number)).await?),
        None => None,
    };
    let config = registry
        .get(&format!("/config/{}?defaultToGlobal=true", encode(name)))
        .await?;
    Ok(SubjectView {
        numbers,
        shown,
        earlier,
        config,
    })
}

fn subject_href(name: &str) -> Href {
    Href::new("/subject").with("name", name)
}

fn references(shown: &SchemaVersion) -> Option<Markup> {
    let rows = shown.schema.references.iter().map(|reference| {
        let target = subject_href(&referenced_subject(&shown.subject, &reference.subject))
            .with("version", reference.version);
        vec![
            code(&reference.name),
            link(&reference.subject, target),
            text(reference.version),
        ]
    });
    let table = Table::new(&["name", "subject", "version"], Markup::default())
        .numeric([2])
        .rows(rows);
    (!shown.schema.references.is_empty()).then(|| Card::new("references", "References").around([table]))
}

fn diff_class(line: &str) -> &'static str {
    match line.bytes().next() {
        Some(b'+') => "good",
        Some(b'-') => "bad",
        Some(b'@') => "muted",
        _ => "",
    }
}

fn source(lines: Vec<String>, class_of: fn(&str) -> &'static str) -> Markup {
    let mut shown: Vec<_> = lines
        .iter()
        .take(LINES_MAX)
        .map(|line| (class_of(line), escape_control(line)))
        .collect();
    if lines.len() > LINES_MAX {
        shown.push((
            "muted",
            format!(
                "… and {} more lines, which `millrace schema` prints",
                lines.len() - LINES_MAX
            ),
        ));
    }
    Markup::of(&Source { lines: shown })
}
