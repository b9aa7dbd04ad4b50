//! The command line of `consume`.

use std::time::Duration;

use clap::{ArgAction, Args, ValueEnum};
use cli_client::offsets::{IsolationLevel, OffsetSpec};
use cli_client::options::BootstrapArgs;
use cli_io::duration::parse_duration;
use cli_io::parse::CommaList;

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
    /// The topics to read.
    #[arg(value_name = "TOPIC", required = true)]
    pub topics: Vec<CommaList<String>>,
    /// Has no effect, so that `-t TOPIC` works as in kcat.
    #[arg(short = 't', hide = true, action = ArgAction::Count)]
    pub topic_follows: u8,
    /// Join this consumer group: share the partitions with its other members and resume from its committed offsets.
    #[arg(short, short_alias = 'G', long, value_name = "GROUP", conflicts_with = "partitions", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    pub group: Option<String>,
    /// Join this share group: get some of the topics' records, and accept each one once it is printed. The group's
    /// share.auto.offset.reset and share.isolation.level decide which records those are.
    #[arg(
        long,
        value_name = "GROUP",
        conflicts_with_all = ["group", "partitions", "offset", "until", "from_beginning", "isolation", "exit_at_end"],
        value_parser = clap::builder::NonEmptyStringValueParser::new()
    )]
    pub share_group: Option<String>,
    /// The rebalance protocol to use with --group.
    #[arg(long, value_name = "PROTOCOL", value_enum, ignore_case = true, requires = "group", default_value_t = GroupProtocol::Auto)]
    pub group_protocol: GroupProtocol,
    /// The partitions to read in each topic, separated by commas; may be repeated. By default, all partitions are read.
    #[arg(short, long = "partition", value_name = "N")]
    pub partitions: Vec<CommaList<i32>>,
    /// Start position: beginning, end, OFFSET, -COUNT records before the end, an age such as -1h, @SECONDS or
    /// @MILLISECONDS since 1970, or 2026-03-01T14:30 (UTC). With --group, it applies only to partitions without a committed offset.
    /// With --until, the default is the beginning.
    #[arg(short, long, value_name = "POSITION", allow_hyphen_values = true, value_parser = parse_start)]
    #[arg(
        default_value = "end",
        default_value_if("until", clap::builder::ArgPredicate::IsPresent, "beginning")
    )]
    pub offset: OffsetSpec,
    /// Exit before this position, which has the forms of --offset, or at the end if that comes first.
    #[arg(long, value_name = "POSITION", allow_hyphen_values = true)]
    pub until: Option<OffsetSpec>,
    /// The same as `--offset beginning`.
    #[arg(long, conflicts_with = "offset")]
    pub from_beginning: bool,
    /// Isolation level for transactional records.
    #[arg(long, value_name = "LEVEL", value_enum, alias = "isolation-level", ignore_case = true, default_value_t = IsolationLevel::ReadCommitted)]
    pub isolation: IsolationLevel,
    /// Exit after this many records.
    #[arg(short = 'n', short_alias = 'c', long, value_name = "N")]
    pub max_messages: Option<u64>,
    /// Exit at the end offsets that the partitions had when reading started.
    #[arg(short, long)]
    pub exit_at_end: bool,
    /// Exit with code 1 if no record arrives for this long.
    #[arg(long, value_name = "SECONDS", value_parser = parse_duration)]
    pub timeout: Option<Duration>,
    /// Output template: %t topic, %p partition, %o offset, %T timestamp, %k key, %v value, %h headers, and the
    /// escapes \n, \t, \0 and \xNN. By default, the value and a newline; with --json, one object per line.
    #[arg(short, long, value_name = "TEMPLATE")]
    pub format: Option<RecordFormat>,
    /// Print the keys and values that have the ID of a registered schema as JSON. Others are printed unchanged.
    #[arg(long)]
    pub decode: bool,
    /// The context of the records' schema IDs, or a dot for the default context. By default, the topic's subjects decide.
    #[arg(long, value_name = "CONTEXT", requires = "decode", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    pub schema_context: Option<String>,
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

    /// Returns true if the command does not wait for new records.
    pub const fn stops_at_end(&self) -> bool {
        self.exit_at_end || self.until.is_some()
    }
}

fn parse_start(text: &str) -> Result<OffsetSpec, String> {
    text.parse()
        .map_err(|reason| format!("{reason}; give the end of a range with --until"))
}
