//! `millrace store check`: tests the object store of a broker's configuration, without a cluster.

mod checks;
mod report;

use clap::Subcommand;
use cli_io::command::CommandFuture;
use cli_io::error::CliError;
use cli_io::node::NodeArgs;
use cli_io::terminal::Style;
use cli_io::terminal::interrupt::Interrupt;
use metadata::config::{NodeConfig, ObjectStoreSettings, StoreLocation};
use store::Store;

use checks::Checker;

/// The keys that every node needs. They replace a missing file, so that the store's keys alone are enough.
const MINIMAL_BROKER: &str = "process.roles=broker\nnode.id=0\n";

/// The subcommands of `store`.
#[derive(Debug, Subcommand)]
pub enum StoreCommand {
    /// Write, read, list and delete test objects under checks/, and measure the latency.
    ///
    /// Reads the object.store.* keys as a broker does: from --config, MILLRACE_CONF_* variables and --set. In a broker
    /// pod of the Helm chart, it needs no options.
    Check(NodeArgs),
}

/// Runs the checks and prints their results.
///
/// # Errors
/// Exit code 2 if the configuration is invalid or the store cannot be opened. Exit code 1 if a check fails.
pub fn run(command: &StoreCommand, style: Style) -> CommandFuture<'_> {
    Box::pin(execute(command, style))
}

async fn execute(command: &StoreCommand, style: Style) -> Result<(), CliError> {
    let StoreCommand::Check(args) = command;
    let config = args.load_config(MINIMAL_BROKER).map_err(CliError::Usage)?;
    let (store, location) = open_store(
        &config,
        "pass a broker's file with --config, or use --set object.store.url=URL",
    )?;

    let checker = Checker::new(store);
    let mut interrupt = Interrupt::new()?;
    let results = tokio::select! {
        results = checker.run() => results,
        () = interrupt.recv() => {
            tokio::select! {
                _ = checker.delete() => {}
                () = interrupt.recv() => {}
            }
            return Err(CliError::Failed("interrupted; you can delete any object that remains under checks/".to_owned()));
        }
    };
    report::print_results(&location, &results, style);
    report::outcome(&results)
}

/// Opens the object store of a broker's configuration.
///
/// # Errors
/// Fails if the store's keys are invalid, or with `next_step` if they are missing.
pub fn open_store(config: &NodeConfig, next_step: &str) -> Result<(Store, StoreLocation), CliError> {
    if config.text("object.store.url").is_none() {
        return Err(CliError::Usage(vec![format!(
            "no object store is configured; {next_step}"
        )]));
    }
    let settings = ObjectStoreSettings::from_config(config)
        .map_err(|errors| CliError::Usage(errors.iter().map(ToString::to_string).collect()))?;
    let store = Store::open(&settings.location).map_err(|error| CliError::Usage(vec![error.message]))?;
    Ok((store, settings.location))
}
