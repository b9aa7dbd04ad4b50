//! `millrace transaction`: which transactions there are, what waits for them, and an end to one that has none.

mod abort;
mod abort_hanging;
mod describe;
mod fence;
mod list;
pub mod outcome;

use std::time::Duration;

use clap::Subcommand;

use crate::cluster::transactions::BrokerFanOut;
use crate::commands::options::BootstrapArgs;
use crate::error::CliError;
use crate::terminal::Style;

/// How long a broker may take for an answer; a marker waits for all in-sync replicas.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(40);

/// What to do with transactions.
#[derive(Debug, Subcommand)]
pub enum TransactionCommand {
    /// List the transactional ids of all brokers, and transactions that hang: nobody will end them.
    List(list::ListTransactionsArgs),
    /// Show a transaction, what readers wait for in its partitions, and how it ends.
    Describe {
        /// Where the cluster is.
        #[command(flatten)]
        at: BootstrapArgs,
        /// Their transactional ids.
        #[arg(required = true, value_name = "ID", value_parser = clap::builder::NonEmptyStringValueParser::new())]
        ids: Vec<String>,
    },
    /// Abort a transaction by its id, or one that hangs by its place; without --execute it is only shown.
    Abort(abort::AbortArgs),
}

/// Carries out a command on transactions.
///
/// # Errors
/// When the cluster refuses or cannot be asked.
pub async fn run(command: &TransactionCommand, style: Style) -> Result<(), CliError> {
    let connect = async |at: &BootstrapArgs| BrokerFanOut::connect(&at.conn_config()?, REQUEST_TIMEOUT).await;
    match command {
        TransactionCommand::List(args) => list::run(&mut connect(&args.at).await?, args, style).await,
        TransactionCommand::Describe { at, ids } => describe::run(&mut connect(at).await?, ids, style).await,
        TransactionCommand::Abort(args) => abort::run(&mut connect(&args.at).await?, args, style).await,
    }
}
