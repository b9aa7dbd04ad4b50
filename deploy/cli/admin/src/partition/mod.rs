//! `millrace partition`: reassignments and leader elections.

pub mod balance;
mod cancel;
mod elect;
mod move_replicas;
mod reassignments;
mod recover;
mod selection;

use clap::Subcommand;
use cli_io::command::CommandFuture;
use cli_io::error::CliError;
use cli_io::terminal::Style;

/// Partition subcommands.
#[derive(Debug, Subcommand)]
pub enum PartitionCommand {
    /// Propose reassignments that balance replicas and leaders across the brokers.
    ///
    /// If --execute is interrupted, reassignments in progress continue; run the command again to finish.
    Balance(balance::BalanceArgs),
    /// Move the replicas of one partition to the given brokers, and make the first of them its leader.
    ///
    /// If the command is interrupted, the reassignment continues; run the command again to finish.
    Move(move_replicas::MoveArgs),
    /// List the reassignments in progress, and how much of each is copied.
    Reassignments(reassignments::ReassignmentsArgs),
    /// Cancel reassignments in progress. The partitions keep their original replicas.
    Cancel(cancel::CancelArgs),
    /// Elect the preferred leaders of the given partitions; by default, of all.
    Elect(elect::ElectArgs),
    /// Show which replica an unclean election would choose for a leaderless partition, and what data would be lost.
    Recover(recover::RecoverPartitionArgs),
}

/// Runs a `partition` subcommand.
///
/// # Errors
/// Fails if the cluster does not respond or rejects a request.
pub fn run(command: &PartitionCommand, style: Style) -> CommandFuture<'_> {
    Box::pin(execute(command, style))
}

async fn execute(command: &PartitionCommand, style: Style) -> Result<(), CliError> {
    match command {
        PartitionCommand::Balance(args) => balance::run(args, style).await,
        PartitionCommand::Move(args) => move_replicas::run(args, style).await,
        PartitionCommand::Reassignments(args) => reassignments::run(args, style).await,
        PartitionCommand::Cancel(args) => cancel::run(args, style).await,
        PartitionCommand::Elect(args) => elect::run(args, style).await,
        PartitionCommand::Recover(args) => recover::run(args, style).await,
    }
}
