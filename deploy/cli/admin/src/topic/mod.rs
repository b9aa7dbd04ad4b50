//! `millrace topic`: create, list, describe, alter, delete and delete-records.

pub mod alter;
pub mod create;
pub mod delete;
pub mod delete_records;
mod describe;
mod extents;
mod list;
mod unread;

use clap::Subcommand;
use cli_client::client::Client;
use cli_client::offsets::OffsetSpec;
use cli_client::options::BootstrapArgs;
use cli_io::command::CommandFuture;
use cli_io::error::CliError;
pub use cli_io::terminal::Style;
use cli_io::terminal::eprint;

use alter::AlterArgs;
use create::CreateTopicArgs;

/// Topic subcommands.
#[derive(Debug, Subcommand)]
pub enum TopicCommand {
    /// Create a topic.
    Create(CreateTopicArgs),
    /// List topics.
    List {
        /// Connection options.
        #[command(flatten)]
        at: BootstrapArgs,
        /// List only the topics whose name contains one of these texts, or matches it if it has a `*`. Case is ignored.
        #[arg(value_name = "FILTER", value_parser = list::parse_filter)]
        filters: Vec<String>,
    },
    /// Show partitions, replicas, offsets, sizes and configurations of topics.
    Describe {
        /// Connection options.
        #[command(flatten)]
        at: BootstrapArgs,
        /// The topics to describe; by default, all.
        names: Vec<String>,
    },
    /// Add partitions to a topic, or change its replication factor. To change its configuration, use `millrace config set`.
    Alter(AlterArgs),
    /// Delete topics and all their records.
    Delete(delete::DeleteArgs),
    /// Delete the oldest records of a topic, up to an offset or a time.
    DeleteRecords(delete_records::DeleteRecordsArgs),
}

/// Runs a `topic` subcommand.
///
/// # Errors
/// Fails if the cluster is unreachable or rejects the request.
pub fn run(command: &TopicCommand, style: Style) -> CommandFuture<'_> {
    Box::pin(execute(command, style))
}

async fn execute(command: &TopicCommand, style: Style) -> Result<(), CliError> {
    match command {
        TopicCommand::Create(args) => create::run(args, style).await,
        TopicCommand::Alter(args) => alter::run(args, style).await,
        TopicCommand::List { at, filters } => {
            let mut client = Client::connect(&at.conn_config()?).await?;
            list::run(&mut client, filters, style).await
        }
        TopicCommand::Describe { at, names } => {
            describe::run(&mut Client::connect(&at.conn_config()?).await?, names, style).await
        }
        TopicCommand::Delete(args) => delete::delete(&args.at.conn_config()?, args, &mut eprint)
            .await?
            .print(style),
        TopicCommand::DeleteRecords(args) => {
            if args.dry_run && args.before == OffsetSpec::Latest {
                eprint("warning: `end` also deletes the records that arrive after this dry run");
            }
            delete_records::delete_records(&args.at.conn_config()?, args, &mut eprint)
                .await?
                .print(style)
        }
    }
}
