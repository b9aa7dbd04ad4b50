//! `millrace topic`: creates, lists, describes, alters and deletes topics, and shows their traffic.

pub mod alter;
pub mod create;
pub mod delete;
pub mod delete_records;
mod describe;
mod extents;
mod list;
mod traffic;
mod unread;

use clap::Subcommand;
use cli_client::Cluster;
use cli_client::client::Client;
use cli_client::offsets::OffsetSpec;
use cli_client::options::BootstrapArgs;
use cli_io::command::CommandFuture;
use cli_io::error::CliError;
pub use cli_io::terminal::Style;
use cli_io::terminal::eprint;
use cli_records::search::{self, args::AnalyzeArgs};

use alter::AlterArgs;
use create::CreateTopicArgs;

/// Topic subcommands.
#[derive(Debug, Subcommand)]
pub enum TopicCommand {
    /// Create a topic.
    Create(CreateTopicArgs),
    /// List topics, with their sizes.
    List {
        /// Connection options.
        #[command(flatten)]
        at: BootstrapArgs,
        /// List only the topics whose name contains one of these texts, or matches it if it has a `*`. Case is ignored.
        #[arg(value_name = "FILTER", value_parser = list::parse_filter)]
        filters: Vec<String>,
        /// The order of the list.
        #[arg(long, value_name = "COLUMN", default_value = "name")]
        sort_by: list::SortBy,
    },
    /// Show who writes and reads a topic, and the size and the rate of each partition.
    Traffic {
        /// Connection options.
        #[command(flatten)]
        at: BootstrapArgs,
        /// The topic name.
        topic: String,
    },
    /// Show partitions, replicas, offsets, sizes and configurations of topics.
    Describe {
        /// Connection options.
        #[command(flatten)]
        at: BootstrapArgs,
        /// The topics to describe; by default, all.
        names: Vec<String>,
    },
    /// Read a range of records, and show their sizes and their most frequent keys.
    Analyze(AnalyzeArgs),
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
        TopicCommand::Analyze(args) => search::command::analyze(args, style).await,
        TopicCommand::Alter(args) => alter::run(args, style).await,
        TopicCommand::List { at, filters, sort_by } => {
            let mut cluster = Cluster::connect(&at.conn_config()?).await?;
            list::run(&mut cluster, filters, *sort_by, style).await
        }
        TopicCommand::Traffic { at, topic } => traffic::run(&at.conn_config()?, topic, style).await,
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
