//! `millrace store`: tests the object store of a broker's configuration, and rebuilds lost objects in it.

mod checks;
pub(crate) mod identity;
mod manifest;
pub(crate) mod objects;
pub(crate) mod open;
mod report;

use clap::Subcommand;
use cli_io::command::CommandFuture;
use cli_io::error::CliError;
use cli_io::node::NodeArgs;
use cli_io::terminal::interrupt::Interrupt;
use cli_io::terminal::{Style, eprint};
use config::keys;

use checks::Checker;
use open::{open_store, with_node_keys};

/// The subcommands of `store`.
#[derive(Debug, Subcommand)]
pub enum StoreCommand {
    /// Write, read, list and delete test objects under checks/, and tell whether tiered and diskless topics would work.
    ///
    /// Reads the object.store.* keys as a broker does: from --config, MILLRACE_CONF_* variables and --set. The file needs
    /// no other keys. In a broker pod of the Helm chart, the command needs no options.
    Check(NodeArgs),
    /// Rebuild the manifest of a tiered or diskless partition from its segments.
    ///
    /// Downloads and verifies every segment of the partition, and reports the offsets that none has. Without --execute,
    /// this only shows the plan.
    RebuildManifest(manifest::RebuildManifestArgs),
    /// Write a lost or damaged `identity` object again, from the newest metadata copy in the store.
    ///
    /// Without --execute, this only shows the plan.
    RebuildIdentity(identity::RebuildIdentityArgs),
}

/// Runs a `store` subcommand.
///
/// # Errors
/// Exit code 2 if the configuration is invalid or the store cannot be opened. Exit code 1 if a check or a rebuild fails.
pub fn run(command: &StoreCommand, style: Style) -> CommandFuture<'_> {
    match command {
        StoreCommand::Check(args) => Box::pin(check(args, style)),
        StoreCommand::RebuildManifest(args) => Box::pin(manifest::run(args, style)),
        StoreCommand::RebuildIdentity(args) => Box::pin(identity::run(args, style)),
    }
}

async fn check(args: &NodeArgs, style: Style) -> Result<(), CliError> {
    let config = args
        .load_completed_config(with_node_keys)
        .map_err(CliError::Usage)?;
    let (store, location) = open_store(
        &config,
        "pass a broker's file with --config, or use --set object.store.url=URL",
    )?;

    let checker = Checker::new(store);
    let mut interrupt = Interrupt::new()?;
    let results = tokio::select! {
        results = checker.run(eprint) => results,
        () = interrupt.recv() => {
            tokio::select! {
                _ = checker.delete() => {}
                () = interrupt.recv() => {}
            }
            return Err(CliError::Failed("interrupted; you can delete any object that remains under checks/".to_owned()));
        }
    };
    report::print_results(&location, &results, style);
    report::outcome(
        &results,
        config.get(keys::LOG_DIRS_EPHEMERAL) || config.get(keys::LOG_DISKLESS_ENABLE),
    )
}
