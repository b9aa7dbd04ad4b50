//! The command line of `replay`.

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use cli_client::offsets::OffsetSpec;
use cli_client::options::BootstrapArgs;

use super::report::PartitionProgress;

/// Options of `replay`.
#[derive(Debug, Args)]
pub struct ReplayArgs {
    /// Connection options.
    #[command(flatten)]
    pub at: BootstrapArgs,
    /// The dead-letter topic. It is not changed.
    #[arg(value_name = "DEAD_LETTER_TOPIC")]
    pub topic: String,
    /// Replay only the dead letters of this share group. All groups of a topic see the replayed records.
    #[arg(short, long, value_name = "GROUP", value_parser = NonEmptyStringValueParser::new())]
    pub group: Option<String>,
    /// Read only this partition of the dead-letter topic.
    #[arg(short, long, value_name = "N")]
    pub partition: Option<i32>,
    /// Start position in the dead-letter topic: beginning, OFFSET, -COUNT records before the end, an age such as -1h,
    /// @SECONDS or @MILLISECONDS since 1970, or 2026-03-01T14:30 (UTC).
    #[arg(
        short,
        long,
        value_name = "POSITION",
        default_value = "beginning",
        allow_hyphen_values = true
    )]
    pub offset: OffsetSpec,
    /// Stop before this position. By default, it stops at the end that the topic had when the command started.
    #[arg(long, value_name = "POSITION", allow_hyphen_values = true)]
    pub until: Option<OffsetSpec>,
    /// Write the records to this topic instead, partitioned by key. This also replays the dead letters whose source
    /// cannot be confirmed.
    #[arg(long, value_name = "TOPIC", value_parser = NonEmptyStringValueParser::new())]
    pub to: Option<String>,
    /// Check the records and show where they would go, without writing them.
    #[arg(long)]
    pub dry_run: bool,
    /// The offsets that a dry run has selected. They take the place of the positions.
    #[arg(skip)]
    pub planned: Option<Vec<PartitionProgress>>,
}
