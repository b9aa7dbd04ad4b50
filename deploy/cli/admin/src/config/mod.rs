//! `millrace config`: shows and changes the configuration of topics and brokers, and works on the files of nodes.

pub mod change;
mod check;
pub mod dry_run;
mod env_file;
pub mod get;
mod import;
pub mod set;
pub mod suggest;
pub mod target;
pub mod warnings;

use std::path::PathBuf;

use clap::Subcommand;
use cli_client::Cluster;
use cli_client::options::BootstrapArgs;
use cli_io::command::CommandFuture;
use cli_io::error::CliError;
use cli_io::terminal::Style;

use change::ConfigChangeArgs;
use set::ApplyMode;
use target::ConfigTarget;

/// Configuration subcommands.
#[derive(Debug, Subcommand)]
pub enum ConfigCommand {
    /// Show the overrides of a topic or broker; with --all or explicit keys, show the effective values.
    #[command(visible_alias = "describe")]
    Get {
        /// Connection options.
        #[command(flatten)]
        at: BootstrapArgs,
        /// The resource: topic:NAME, broker:ID, brokers (cluster-wide), group:NAME or client-metrics:NAME.
        target: ConfigTarget,
        /// Keys to show; by default, all.
        keys: Vec<String>,
        /// Also show inherited values: for a topic or broker, every key with its default.
        #[arg(long)]
        all: bool,
    },
    /// Change configuration values atomically: if one change is rejected, none is applied.
    #[command(visible_alias = "alter")]
    Set {
        /// Connection options.
        #[command(flatten)]
        at: BootstrapArgs,
        /// The resource: topic:NAME, broker:ID, brokers (cluster-wide), group:NAME or client-metrics:NAME.
        target: ConfigTarget,
        /// The changes.
        #[command(flatten)]
        change: ConfigChangeArgs,
        /// Validate the change without applying it.
        #[arg(long)]
        validate_only: bool,
        /// Validate the change and show its effect: partitions that would fall below min.insync.replicas, and bytes
        /// that retention would delete.
        #[arg(long)]
        dry_run: bool,
    },
    /// Convert an Apache Kafka configuration into the files of a controller and a broker, and report on each key. Exit
    /// with code 3 if a key is unsupported.
    Import(import::ImportArgs),
    /// Validate the configuration file of a node without starting the node.
    Check {
        /// The file, in server.properties format.
        file: PathBuf,
    },
}

/// Runs a `config` subcommand.
///
/// # Errors
/// Fails if the cluster is unreachable or rejects the request.
pub fn run(command: &ConfigCommand, style: Style) -> CommandFuture<'_> {
    Box::pin(execute(command, style))
}

async fn execute(command: &ConfigCommand, style: Style) -> Result<(), CliError> {
    match command {
        ConfigCommand::Import(args) => import::run(args, style),
        ConfigCommand::Check { file } => check::run(file, style),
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
