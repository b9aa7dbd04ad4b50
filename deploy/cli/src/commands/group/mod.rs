//! `millrace group`: which groups there are, who is in them, how far behind they are, and where they go on.

mod delete;
mod describe;
mod list;
mod reset;
mod scope;

use clap::Subcommand;

pub use describe::describe_group;

use crate::cluster::Cluster;
use crate::commands::options::BootstrapArgs;
use crate::error::CliError;
use crate::terminal::Style;

/// What to do with groups.
#[derive(Debug, Subcommand)]
pub enum GroupCommand {
    /// List the groups of all brokers.
    List {
        /// Where the cluster is.
        #[command(flatten)]
        at: BootstrapArgs,
    },
    /// Show members, committed offsets, log ends and lag.
    Describe {
        /// Where the cluster is.
        #[command(flatten)]
        at: BootstrapArgs,
        /// Their names.
        #[arg(required = true)]
        groups: Vec<String>,
    },
    /// Move the offsets of a group without members; without --execute it is only shown.
    ResetOffsets(reset::ResetArgs),
    /// Delete groups without members, and their offsets.
    Delete(delete::DeleteArgs),
    /// Delete the offsets of a group in topics that it no longer reads.
    DeleteOffsets(delete::DeleteOffsetsArgs),
}

/// Carries out a command on groups.
///
/// # Errors
/// When the cluster refuses or cannot be asked.
pub async fn run(command: &GroupCommand, style: Style) -> Result<(), CliError> {
    match command {
        GroupCommand::List { at } => {
            let mut cluster = Cluster::connect(&at.conn_config()?).await?;
            list::run(&mut cluster, style).await
        }
        GroupCommand::Describe { at, groups } => {
            let mut cluster = Cluster::connect(&at.conn_config()?).await?;
            describe::run(&mut cluster, groups, style).await
        }
        GroupCommand::ResetOffsets(args) => reset::run(args, style).await,
        GroupCommand::Delete(args) => delete::delete_groups(args, style).await,
        GroupCommand::DeleteOffsets(args) => delete::delete_offsets(args, style).await,
    }
}
