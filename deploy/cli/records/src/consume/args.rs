//! The command line of `consume`.

use std::time::Duration;

use clap::{Args, ValueEnum};
use cli_client::offsets::{IsolationLevel, OffsetSpec};
use cli_client::options::BootstrapArgs;
use cli_io::parse::parse_duration;

use super::format::RecordFormat;

/// The rebalance protocol of a group member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum GroupProtocol {
    /// The consumer protocol if the cluster and the group allow it, and otherwise the classic protocol.
    Auto,
    /// The members compute the assignment.
    Classic,
    /// The coordinator computes the assignment (KIP-848).
    Consumer,
}

/// Options of `consume`.
#[derive(Debug, Args)]
pub struct ConsumeArgs {
    /// Connection options.
    #[command(flatten)]
    pub at: BootstrapArgs,
    /// The topic to read.
    pub topic: String,
    /// Join this consumer group: share the partitions with its other members and resume from its committed offsets.
    #[arg(long, value_name = "GROUP", conflicts_with = "partitions", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    pub group: Option<String>,
    /// Join this share group: get some of the topic's records, and accept each one once it is printed. The group's
    /// share.auto.offset.reset and share.isolation.level decide which records those are.
    #[arg(
        long,
        value_name = "GROUP",
        conflicts_with_all = ["group", "partitions", "offset", "from_beginning", "isolation", "exit_at_end"],
        value_parser = clap::builder::NonEmptyStringValueParser::new()
    )]
    pub share_group: Option<String>,
    /// The rebalance protocol to use with --group.
    #[arg(long, value_name = "PROTOCOL", value_enum, ignore_case = true, requires = "group", default_value_t = GroupProtocol::Auto)]
    pub group_protocol: GroupProtocol,
    /// A partition to read; may be repeated. By default, all partitions are read.
    #[arg(long = "partition", value_name = "N")]
    pub partitions: Vec<i32>,
    /// Start position: beginning, end, OFFSET, -COUNT records before the end, @MILLISECONDS since 1970, or
    /// @2026-03-01T14:30 (UTC). With --group, it applies only to partitions without a committed offset.
    #[arg(long, value_name = "PLACE", default_value = "end", allow_hyphen_values = true)]
    pub offset: OffsetSpec,
    /// The same as `--offset beginning`.
    #[arg(long, conflicts_with = "offset")]
    pub from_beginning: bool,
    /// Isolation level for transactional records.
    #[arg(long, value_name = "LEVEL", value_enum, alias = "isolation-level", ignore_case = true, default_value_t = IsolationLevel::ReadCommitted)]
    pub isolation: IsolationLevel,
    /// Exit after this many records.
    #[arg(long, value_name = "N")]
    pub max_messages: Option<u64>,
    /// Exit at the end offsets that the partitions had when reading started.
    #[arg(long)]
    pub exit_at_end: bool,
    /// Exit with code 1 if no record arrives for this long.
    #[arg(long, value_name = "SECONDS", value_parser = parse_duration)]
    pub timeout: Option<Duration>,
    /// Output template: %t topic, %p partition, %o offset, %T timestamp, %k key, %v value, %h headers, and backslash
    /// escapes for newline (n) and tab (t). By default, the value and a newline; with --json, one object per line.
    #[arg(long, value_name = "TEMPLATE")]
    pub format: Option<RecordFormat>,
    /// Print the keys and values that have the ID of a registered schema as JSON. Others are printed unchanged.
    #[arg(long)]
    pub decode: bool,
}

impl ConsumeArgs {
    /// Returns the start position.
    pub const fn start(&self) -> OffsetSpec {
        if self.from_beginning {
            OffsetSpec::Earliest
        } else {
            self.offset
        }
    }
}
