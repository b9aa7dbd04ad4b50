//! `millrace config`: what is configured for topics and brokers, and changes to it.

mod change;
mod dry_run;
mod get;
mod set;
pub mod suggest;
pub mod target;
pub mod warnings;

use clap::Subcommand;

use crate::cluster::Cluster;
use crate::commands::options::BootstrapArgs;
use crate::error::CliError;
use crate::terminal::Style;

use change::ConfigChangeArgs;
use set::ApplyMode;
use target::ConfigTarget;

/// What to do with configurations.
#[derive(Debug, Subcommand)]
pub enum ConfigCommand {
    /// Show what a topic or broker sets itself; with --all, or with keys, what holds.
    Get {
        /// Where the cluster is.
        #[command(flatten)]
        at: BootstrapArgs,
        /// topic:NAME, broker:ID, brokers for all of them, group:NAME or client-metrics:NAME.
        target: ConfigTarget,
        /// Keys; none means all.
        keys: Vec<String>,
        /// Also what the resource does not set itself: for a topic or a broker, every key and its default.
        #[arg(long)]
        all: bool,
    },
    /// Change configurations: all of them or, where one is refused, none.
    Set {
        /// Where the cluster is.
        #[command(flatten)]
        at: BootstrapArgs,
        /// topic:NAME, broker:ID, brokers for all of them, group:NAME or client-metrics:NAME.
        target: ConfigTarget,
        /// What to change.
        #[command(flatten)]
        change: ConfigChangeArgs,
        /// Only ask whether it would be taken.
        #[arg(long)]
        validate_only: bool,
        /// The same, and show the effect: partitions that would be under their minimum, bytes that retention would delete.
        #[arg(long)]
        dry_run: bool,
    },
}

/// Carries out a command on configurations.
///
/// # Errors
/// When the cluster refuses or cannot be asked.
pub async fn run(command: &ConfigCommand, style: Style) -> Result<(), CliError> {
    match command {
        ConfigCommand::Get {
            at,
            target,
            keys,
            all,
        } => {
            let mut cluster = Cluster::connect(&at.conn_config()?).await?;
            get::run(&mut cluster, target, keys, *all, style).await
        }
        ConfigCommand::Set {
            at,
            target,
            change,
            validate_only,
            dry_run,
        } => {
            let mut cluster = Cluster::connect(&at.conn_config()?).await?;
            let mode = match (dry_run, validate_only) {
                (true, _) => ApplyMode::DryRun,
                (false, true) => ApplyMode::ValidateOnly,
                (false, false) => ApplyMode::Apply,
            };
            set::run(&mut cluster, target, change, mode, style).await
        }
    }
}
