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
    match command {
        PartitionCommand::Balance(args) => Box::pin(balance::run(args, style)),
        PartitionCommand::Move(args) => Box::pin(move_replicas::run(args, style)),
        PartitionCommand::Reassignments(args) => Box::pin(reassignments::run(args, style)),
        PartitionCommand::Cancel(args) => Box::pin(cancel::run(args, style)),
        PartitionCommand::Elect(args) => Box::pin(elect::run(args, style)),
        PartitionCommand::Recover(args) => Box::pin(recover::run(args, style)),
    }
}
