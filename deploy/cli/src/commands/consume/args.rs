//! The command line of `consume`.

use std::time::Duration;

use clap::Args;

use super::format::RecordFormat;
use crate::cluster::offsets::{IsolationLevel, OffsetSpec};
use crate::commands::options::BootstrapArgs;
use crate::parse::parse_duration;

/// Options of `consume`.
#[derive(Debug, Args)]
pub struct ConsumeArgs {
    /// Where the cluster is.
    #[command(flatten)]
    pub at: BootstrapArgs,
    /// The topic.
    pub topic: String,
    /// Share the partitions with the other members of this group, and go on where it was.
    #[arg(long, value_name = "GROUP", conflicts_with = "partitions", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    pub group: Option<String>,
    /// A partition; may be repeated; left out, all.
    #[arg(long = "partition", value_name = "N")]
    pub partitions: Vec<i32>,
    /// Where to begin: beginning, end, OFFSET, -COUNT before the end, @MILLISECONDS since 1970, @2026-03-01T14:30 (UTC).
    /// In a group only where it has committed nothing.
    #[arg(long, value_name = "PLACE", default_value = "end", allow_hyphen_values = true)]
    pub offset: OffsetSpec,
    /// The same as `--offset beginning`.
    #[arg(long, conflicts_with = "offset")]
    pub from_beginning: bool,
    /// What is read of transactions.
    #[arg(long, value_name = "LEVEL", value_enum, alias = "isolation-level", ignore_case = true, default_value_t = IsolationLevel::ReadCommitted)]
    pub isolation: IsolationLevel,
    /// End after so many records.
    #[arg(long, value_name = "N")]
    pub max_messages: Option<u64>,
    /// End at what is the end of the partitions when reading begins.
    #[arg(long)]
    pub exit_at_end: bool,
    /// End with exit code 1 when no record comes for so long.
    #[arg(long, value_name = "SECONDS", value_parser = parse_duration)]
    pub timeout: Option<Duration>,
    /// How a record is written: %t topic, %p partition, %o offset, %T time, %k key, %v value, %h headers, \n, \t. Left
    /// out, the value and a line end; with --json, one object a line.
    #[arg(long, value_name = "TEMPLATE")]
    pub format: Option<RecordFormat>,
}

impl ConsumeArgs {
    /// Where to begin.
    pub const fn start(&self) -> OffsetSpec {
        if self.from_beginning {
            OffsetSpec::Earliest
        } else {
            self.offset
        }
    }
}
