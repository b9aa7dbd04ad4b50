//! `millrace group`: lists, describes and deletes groups of all types, and resets their offsets.

pub mod delete;
pub mod describe;
mod describe_share;
mod history;
mod list;
pub mod members;
pub mod reset;
pub mod scope;

use clap::Subcommand;
use cli_client::Cluster;
use cli_client::options::BootstrapArgs;
use cli_io::command::CommandFuture;
use cli_io::error::CliError;
use cli_io::terminal::Style;

/// Group subcommands.
#[derive(Debug, Subcommand)]
pub enum GroupCommand {
    /// List the groups of all brokers, with their lag.
    List {
        /// Connection options.
        #[command(flatten)]
        at: BootstrapArgs,
        /// Also show how far each group is behind in time, and whether it keeps up.
        #[arg(long)]
        wide: bool,
    },
    /// Show members, committed offsets and lag, and whether the group is catching up.
    ///
    /// For a share group, show the in-flight, redelivered and archived records.
    Describe {
        /// Connection options.
        #[command(flatten)]
        at: BootstrapArgs,
        /// The groups to describe.
        #[arg(required = true)]
        groups: Vec<String>,
    },
    /// Show why a group rebalances: its recent joins, leaves and timeouts, with their reasons.
    History {
        /// Connection options.
        #[command(flatten)]
        at: BootstrapArgs,
        /// The group name.
        group: String,
    },
    /// Reset the offsets of a group that has no members; without --execute, only show the plan.
    ResetOffsets(reset::ResetArgs),
    /// Delete groups that have no members, including their offsets.
    Delete(delete::DeleteArgs),
    /// Delete a group's offsets for topics that it no longer consumes.
    DeleteOffsets(delete::DeleteOffsetsArgs),
}

/// Runs a `group` subcommand.
///
/// # Errors
/// Fails if the cluster is unreachable or rejects the request.
pub fn run(command: &GroupCommand, style: Style) -> CommandFuture<'_> {
    Box::pin(execute(command, style))
}

async fn execute(command: &GroupCommand, style: Style) -> Result<(), CliError> {
    match command {
        GroupCommand::List { at, wide } => list::run(&at.conn_config()?, *wide, style).await,
        GroupCommand::Describe { at, groups } => {
            let mut cluster = Cluster::connect(&at.conn_config()?).await?;
            describe::run(&mut cluster, groups, style).await
        }
        GroupCommand::History { at, group } => {
            history::run(&mut Cluster::connect(&at.conn_config()?).await?, group, style).await
        }
        GroupCommand::ResetOffsets(args) => reset::run(args, style).await,
        GroupCommand::Delete(args) => delete::delete(&args.at.conn_config()?, args).await?.print(style),
        GroupCommand::DeleteOffsets(args) => delete::delete_offsets(args, style).await,
    }
}
