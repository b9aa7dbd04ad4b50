//! `millrace transaction`: lists and describes transactions, and aborts them.

mod abort;
mod abort_hanging;
mod describe;
mod fence;
mod list;
pub mod outcome;

use std::time::Duration;

use clap::Subcommand;
use cli_client::fan_out::BrokerFanOut;
use cli_client::options::BootstrapArgs;
use cli_io::command::CommandFuture;
use cli_io::error::CliError;
use cli_io::terminal::Style;

/// A long timeout, because writing a marker waits for all in-sync replicas.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(40);

/// Transaction subcommands.
#[derive(Debug, Subcommand)]
pub enum TransactionCommand {
    /// List the transactional ids of all brokers, and hanging transactions, which no coordinator will end.
    List(list::ListTransactionsArgs),
    /// Show a transaction, the offsets it blocks in its partitions, and how it will end.
    Describe {
        /// Connection options.
        #[command(flatten)]
        at: BootstrapArgs,
        /// The transactional ids to describe.
        #[arg(required = true, value_name = "ID", value_parser = clap::builder::NonEmptyStringValueParser::new())]
        ids: Vec<String>,
    },
    /// Abort a transaction by its id, or a hanging one by its partition and offset; without --execute, only show it.
    Abort(abort::AbortArgs),
}

/// Runs a `transaction` subcommand.
///
/// # Errors
/// Fails if the cluster is unreachable or rejects the request.
pub fn run(command: &TransactionCommand, style: Style) -> CommandFuture<'_> {
    Box::pin(execute(command, style))
}

async fn execute(command: &TransactionCommand, style: Style) -> Result<(), CliError> {
    let connect = async |at: &BootstrapArgs| BrokerFanOut::connect(&at.conn_config()?, REQUEST_TIMEOUT).await;
    match command {
        TransactionCommand::List(args) => list::run(&mut connect(&args.at).await?, args, style).await,
        TransactionCommand::Describe { at, ids } => describe::run(&mut connect(at).await?, ids, style).await,
        TransactionCommand::Abort(args) => abort::run(&mut connect(&args.at).await?, args, style).await,
    }
}
