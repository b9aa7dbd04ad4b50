//! `millrace partition`: balance and recover.

pub(crate) mod balance;
mod recover;

use clap::Subcommand;

use crate::error::CliError;
use crate::terminal::Style;

/// Partition subcommands.
#[derive(Debug, Subcommand)]
pub enum PartitionCommand {
    /// Propose reassignments that balance replicas and leaders across the brokers.
    ///
    /// If --execute is interrupted, reassignments in progress continue; run the command again to finish.
    Balance(balance::BalanceArgs),
    /// Show which replica an unclean election would choose for a leaderless partition, and what data would be lost.
    Recover(recover::RecoverPartitionArgs),
}

/// Runs a `partition` subcommand.
///
/// # Errors
/// Fails if the cluster does not respond or rejects a request.
pub async fn run(command: &PartitionCommand, style: Style) -> Result<(), CliError> {
    match command {
        PartitionCommand::Balance(args) => balance::run(args, style).await,
        PartitionCommand::Recover(args) => recover::run(args, style).await,
    }
}
