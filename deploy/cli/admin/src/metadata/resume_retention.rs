//! `millrace metadata resume-retention`: confirms the retention settings after a metadata rollback.

use clap::Args;
use cli_client::metadata_history::{HistoryDepth, MetadataHistory};
use cli_client::options::ControllerArgs;
use cli_client::recovery;
use cli_io::error::CliError;
use cli_io::terminal::table::{format_bytes, pluralize, table};
use cli_io::terminal::{self, Style, eprint, print, print_json};
use serde_json::json;

use findings::snapshot::PausedRetention;

/// Options of `resume-retention`.
#[derive(Debug, Args)]
pub struct ResumeRetentionArgs {
    #[command(flatten)]
    at: ControllerArgs,
    /// Resume retention; without this flag, only show what it would delete.
    #[arg(long)]
    execute: bool,
    /// Only show the plan. This is the default without --execute.
    #[arg(long, conflicts_with = "execute")]
    dry_run: bool,
}

/// Shows what retention would delete, and resumes it if requested.
///
/// # Errors
/// Fails if no controller is active, or no broker can report the amount.
pub async fn run(args: &ResumeRetentionArgs, style: Style) -> Result<(), CliError> {
    let quorum = args.at.quorum().await?;
    let history = MetadataHistory::open(&quorum, HistoryDepth::Latest).await?;
    let image = history.replay(|_| {}).await?;
    if !image.rollback.is_retention_paused() {
        match style {
            Style::Json => print_json(&json!({ "paused": null, "executed": false })),
            Style::Text => print("Retention is not paused."),
        }
        return Ok(());
    }
    let paused = image
        .topics
        .values()
        .filter(|topic| image.is_retention_paused(topic.id));
    let names: Vec<String> = paused.map(|topic| topic.name.clone()).collect();
    let paused = crate::paused_retention::query(&args.at.bootstrap.conn_config()?, &names).await;
    let paused = paused.map_err(|error| {
        CliError::Failed(format!(
            "{error}\nonly the brokers can tell how much retention would delete; name one with --bootstrap"
        ))
    })?;
    let show = if style == Style::Text { print } else { eprint };
    if style == Style::Text || args.execute {
        plan_lines(&paused).iter().for_each(|line| show(line));
        terminal::check_stdout()?;
    }
    if args.execute {
        recovery::resume_retention(&quorum).await?;
    }
    match style {
        Style::Json => print_json(&json!({ "paused": paused, "executed": args.execute })),
        Style::Text if args.execute => print("Resumed retention and compaction."),
        Style::Text => print(
            "To keep these records, first correct the settings with `millrace config set`. Then add --execute.",
        ),
    }
    Ok(())
}

fn plan_lines(paused: &PausedRetention) -> Vec<String> {
    let mut lines = vec![format!(
        "Retention and compaction of {} are paused; {}.",
        pluralize(paused.topics, "topic"),
        paused.amount()
    )];
    if !paused.expired_bytes.is_empty() {
        let expired = paused.expired_bytes.iter();
        let rows: Vec<Vec<String>> = expired
            .map(|(topic, bytes)| vec![topic.clone(), format_bytes(*bytes)])
            .collect();
        lines.extend(table(&["TOPIC", "EXPIRED"], &rows));
    }
    if !paused.compacted_topics.is_empty() {
        lines.push(format!(
            "Compaction would keep only the newest record of each key in: {}.",
            paused.compacted_topics.join(", ")
        ));
    }
    lines
}
