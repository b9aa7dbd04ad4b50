//! `millrace metadata restore`: `source` loads the backup, `targets` finds the controllers, and `seed` sends it to them.

mod seed;
mod source;
mod targets;

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use host::{Clock as _, OsClock};

use super::backup_file::BackupSummary;
use crate::address::Address;
use crate::commands::options::BootstrapArgs;
use crate::error::CliError;
use crate::parse::{CommaList, flatten_lists, parse_duration};
use crate::terminal::table::format_ids;
use crate::terminal::times::format_duration;
use crate::terminal::{Style, print, print_json};
use seed::SeedPlan;

/// Options of `restore`.
#[derive(Debug, Args)]
pub struct RestoreArgs {
    /// The backup, or - for standard input.
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// The controllers to restore: comma-separated HOST:PORT. The other voters are discovered.
    #[arg(long, value_name = "HOST:PORT", env = "MILLRACE_CONTROLLERS", required = true)]
    controllers: Vec<CommaList<Address>>,
    #[command(flatten)]
    bootstrap: BootstrapArgs,
    /// Perform the restore; without this flag, only show the plan.
    #[arg(long)]
    execute: bool,
    /// Maximum time to wait for the controllers to restart and elect an active one.
    #[arg(long, value_name = "SECONDS", default_value = "60", value_parser = parse_duration)]
    timeout: Duration,
}

/// Shows the plan of a restore, and executes it if requested.
///
/// # Errors
/// Fails if the file is not a usable backup, or a controller cannot take it.
pub async fn run(args: &RestoreArgs, style: Style) -> Result<(), CliError> {
    let controllers = (args.bootstrap.conn_config()?).with_brokers(flatten_lists(&args.controllers));
    let (backup, image) = source::load(&args.file)?;
    let summary = BackupSummary::new(&backup, Some(&image));
    let age_ms = OsClock::new().wall().0.saturating_sub(backup.created_ms).max(0);
    if style == Style::Text {
        print(&format!(
            "The backup is of {}, and {} old.",
            summary.origin(),
            format_duration(age_ms)
        ));
        print(&format!("It has {}.", summary.contents()));
    }
    let plan = SeedPlan::prepare(&controllers, &backup, args.timeout).await?;
    let active = match args.execute {
        true => Some(plan.execute(args.timeout).await?),
        false => None,
    };
    let voters = plan.voter_ids();
    match (style, &active) {
        (Style::Json, _) => print_json(&serde_json::json!({
            "backup": summary,
            "age_ms": age_ms,
            "voters": voters,
            "executed": args.execute,
            "active": active.as_ref().map(|active| active.state.id),
        })),
        (Style::Text, None) => print(&format!(
            "With --execute, the controllers ({}) restart from the backup, and later metadata changes are lost.",
            format_ids(&voters)
        )),
        (Style::Text, Some(active)) => print(&format!(
            "Restored the controllers ({}); controller {} is active.",
            format_ids(&voters),
            active.state.id
        )),
    }
    Ok(())
}
