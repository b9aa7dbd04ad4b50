//! `millrace schema diff`, and the comparison that the console shows.

use std::time::Duration;

use clap::Args;
use cli_client::client::Client;
use cli_client::options::BootstrapArgs;
use cli_client::schemas::{Registry, Schema};
use cli_io::error::CliError;
use cli_io::terminal::{Style, print, print_json, print_lines};
use schema_formats::json::Json;
use serde_json::json;
use similar::{ChangeTag, TextDiff};

use super::source::{VersionArg, parse_version};

const CONTEXT_LINES: usize = 3;
/// After this time, the differences that are left are shown as one block.
const DIFF_TIMEOUT: Duration = Duration::from_secs(1);

/// Options of `schema diff`.
#[derive(Debug, Args)]
pub struct DiffArgs {
    #[command(flatten)]
    at: BootstrapArgs,
    /// The subject.
    #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new())]
    subject: String,
    /// The older version. By default, the one before the latest.
    #[arg(value_parser = parse_version)]
    from: Option<VersionArg>,
    /// The newer version. By default, the latest.
    #[arg(value_parser = parse_version)]
    to: Option<VersionArg>,
}

/// Prints the differences.
pub(super) async fn run(args: &DiffArgs, style: Style) -> Result<(), CliError> {
    let mut client = Client::connect(&args.at.conn_config()?).await?;
    let mut registry = Registry(&mut client);
    let subject = &args.subject;
    let new = registry.version(subject, args.to.unwrap_or_default().0).await?;
    let from = match args.from {
        Some(from) => from.0,
        None => {
            let earlier = registry
                .version_numbers(subject, false)
                .await?
                .into_iter()
                .rfind(|number| *number < new.version);
            Some(
                earlier
                    .ok_or_else(|| CliError::Failed(format!("{subject} has only version {}", new.version)))?,
            )
        }
    };
    let old = registry.version(subject, from).await?;
    let lines = diff_lines(&old.schema, &new.schema);
    match style {
        Style::Json => {
            print_json(&json!({ "subject": subject, "from": old.version, "to": new.version, "lines": lines }))
        }
        Style::Text => {
            print(&format!("--- {subject}, version {} (ID {})", old.version, old.id));
            print(&format!("+++ {subject}, version {} (ID {})", new.version, new.id));
            print_lines(&lines);
        }
    }
    Ok(())
}

/// Returns the text of a schema, with JSON indented.
pub fn readable_lines(schema: &Schema) -> Vec<String> {
    let text = Json::parse(&schema.text).map_or_else(|_| schema.text.clone(), |json| format!("{json:#}"));
    text.lines().map(str::to_owned).collect()
}

/// Returns the lines of a unified diff. Each starts with `@`, `+`, `-` or a blank.
pub fn diff_lines(old: &Schema, new: &Schema) -> Vec<String> {
    let [old, new] = [old, new].map(|schema| {
        let references = schema
            .references
            .iter()
            .map(|each| format!("reference {}={}:{}", each.name, each.subject, each.version));
        String::from_iter(references.chain(readable_lines(schema)).map(|line| line + "\n"))
    });
    let diff = TextDiff::configure().timeout(DIFF_TIMEOUT).diff_lines(&old, &new);
    let mut lines = Vec::new();
    for hunk in diff.unified_diff().context_radius(CONTEXT_LINES).iter_hunks() {
        lines.push(hunk.header().to_string());
        for change in hunk.iter_changes() {
            let sign = match change.tag() {
                ChangeTag::Equal => ' ',
                ChangeTag::Delete => '-',
                ChangeTag::Insert => '+',
            };
            lines.push(format!("{sign}{}", change.value().trim_end_matches('\n')));
        }
    }
    lines
}
