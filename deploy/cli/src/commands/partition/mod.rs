//! `millrace partition`: balance and recover.

mod balance;
mod recover;

use clap::Subcommand;

use crate::error::CliError;
use crate::terminal::Style;

/// What to do with partitions.
#[derive(Debug, Subcommand)]
pub enum PartitionCommand {
    /// Propose moves that even out what the brokers hold and lead.
    ///
    /// If --execute is interrupted, the moves in progress go on, and the same command does the rest.
    Balance(balance::BalanceArgs),
    /// Show whom an unclean election would make the leader of a partition that has none, and what it gives up.
    Recover(recover::RecoverPartitionArgs),
}

/// Carries out a command on partitions.
///
/// # Errors
/// When the cluster refuses or does not answer.
pub async fn run(command: &PartitionCommand, style: Style) -> Result<(), CliError> {
    match command {
        PartitionCommand::Balance(args) => balance::run(args, style).await,
        PartitionCommand::Recover(args) => recover::run(args, style).await,
    }
}
