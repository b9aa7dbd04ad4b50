//! `millrace schema skip-ids`, which also ends an import and a forced promotion.

use clap::Args;
use cli_client::client::Client;
use cli_client::options::BootstrapArgs;
use cli_client::schemas::Registry;
use cli_io::error::CliError;
use cli_io::terminal::{Style, print, print_json};
use serde::Deserialize;
use serde_json::json;

/// Options of `schema skip-ids`.
#[derive(Debug, Args)]
pub struct SkipIdsArgs {
    #[command(flatten)]
    at: BootstrapArgs,
    /// Also skip all IDs up to this one, in every context. Use it if IDs above 60 million were imported.
    #[arg(long, value_name = "ID", default_value_t = 0, hide_default_value = true)]
    above: u32,
    /// Show the next ID, without changing anything.
    #[arg(long)]
    dry_run: bool,
}

/// The registry's response.
#[derive(Deserialize)]
pub struct Skipped {
    /// In the default context.
    pub next_id: i32,
    pub skipped: bool,
}

/// Skips a range of IDs.
pub async fn run(args: &SkipIdsArgs, style: Style) -> Result<(), CliError> {
    let mut client = Client::connect(&args.at.conn_config()?).await?;
    let query = format!("above={}&dryRun={}", args.above, args.dry_run);
    let Some(Skipped { next_id, .. }) = skip(&mut Registry(&mut client), &query).await? else {
        return Err(CliError::Failed(
            "the brokers cannot skip IDs; upgrade all of them first".to_owned(),
        ));
    };
    match style {
        Style::Json => print_json(&json!({ "next_id": next_id, "applied": !args.dry_run })),
        Style::Text if args.dry_run => print(&format!("new schemas would get IDs from {next_id} on")),
        Style::Text => print(&format!("new schemas get IDs from {next_id} on")),
    }
    Ok(())
}

/// Returns `None` if the registry is of a release that cannot skip IDs.
pub async fn skip(registry: &mut Registry<'_>, query: &str) -> Result<Option<Skipped>, CliError> {
    registry
        .post_if_served(&format!("/millrace/skip-ids?{query}"))
        .await
}
