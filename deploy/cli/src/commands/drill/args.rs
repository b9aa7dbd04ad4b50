//! The command line of `drill`.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;

use super::plan::{DrillKind, DrillRole};
use crate::commands::options::ControllerArgs;
use crate::parse::parse_duration;

/// Options of `drill`.
#[derive(Debug, Args)]
pub struct DrillArgs {
    /// What is played.
    #[arg(value_enum, value_name = "DRILL")]
    pub kind: DrillKind,
    /// How often.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..=100))]
    pub rounds: u16,
    /// The broker that is hit, where not one that suits the drill.
    #[arg(long, value_name = "ID")]
    pub broker: Option<i32>,
    /// With broker-kill: kill the active controller first, and the broker as soon as another is active.
    #[arg(long, conflicts_with = "pods")]
    pub after_failover: bool,
    /// With silence: the host carries only this, not a broker and the active controller.
    #[arg(long, value_enum, value_name = "ROLE")]
    pub only: Option<DrillRole>,
    /// The directory of the `millrace up` whose processes are hit; it also says where the cluster is [default: ./millrace-data,
    /// or wherever the one runs that --bootstrap names]
    #[arg(long, value_name = "DIR", group = "hands")]
    pub dir: Option<PathBuf>,
    /// A program that stops and starts nodes instead. It is run as `PROGRAM kill|term|start|pause|resume broker|controller ID`,
    /// and ends when that is done.
    #[arg(long, value_name = "PROGRAM", group = "hands")]
    pub hook: Option<PathBuf>,
    /// Hit the pods of the chart instead, from inside of its pod for drills.
    #[arg(long, group = "hands")]
    pub pods: bool,
    /// Partitions of the topic that is made for it, with three replicas each.
    #[arg(long, value_name = "N", default_value_t = 12, value_parser = clap::value_parser!(u16).range(1..=200))]
    pub partitions: u16,
    /// Records of 100 bytes a second; at least 50 for each partition.
    #[arg(long, value_name = "RECORDS", default_value_t = 1200, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    pub throughput: u32,
    /// Stop, bring every node back and fail when a partition has no acknowledgement for so long.
    #[arg(long, value_name = "SECONDS", default_value = "30", value_parser = parse_duration)]
    pub limit: Duration,
    /// Go on although partitions of other topics cannot be written while the broker is away.
    #[arg(long)]
    pub allow_unavailable: bool,
    /// Write the report with its plots to this file; `-` prints it instead of the text.
    #[arg(long, value_name = "FILE")]
    pub html: Option<PathBuf>,
    /// What an earlier run printed with --json: fail when the median of a phase is later than it was there.
    #[arg(long, value_name = "FILE")]
    pub baseline: Option<PathBuf>,
    /// By how much it may be later; a fifth is always allowed.
    #[arg(long, value_name = "SECONDS", default_value = "0.3", value_parser = parse_duration)]
    pub tolerance: Duration,
    /// Where the cluster is.
    #[command(flatten)]
    pub at: ControllerArgs,
}
