//! The `cluster` commands.

pub mod check;

use clap::Subcommand;
use cli_client::options::ControllerArgs;
use cli_io::command::CommandFuture;
use cli_io::terminal::Style;

use crate::metadata::restore::cluster::{self as restore, ClusterRestoreArgs};

/// The subcommands of `cluster`.
#[derive(Debug, Subcommand)]
pub enum ClusterCommand {
    /// Show what the failure of any one broker, disk, rack or controller would stop or lose, and other risks, each with
    /// its fix.
    ///
    /// It also shows the findings of `status`, and a missing authorizer, a missing backup and settings that differ between
    /// nodes. The command changes nothing. It exits with code 1 if it finds a problem or a risk, or something cannot be
    /// queried.
    Check(ControllerArgs),
    /// Restore the metadata and the diskless topics from the object store, after all nodes are lost.
    ///
    /// First stop every node of the old cluster, and start all controllers with empty directories. Start the brokers once
    /// the controllers are restored. Without --execute, this only shows the plan.
    Restore(ClusterRestoreArgs),
}

/// Runs a subcommand.
///
/// # Errors
/// Those of the subcommand.
pub fn run(command: &ClusterCommand, style: Style) -> CommandFuture<'_> {
    match command {
        ClusterCommand::Check(args) => Box::pin(check::run(args, style)),
        ClusterCommand::Restore(args) => Box::pin(restore::run(args, style)),
    }
}
