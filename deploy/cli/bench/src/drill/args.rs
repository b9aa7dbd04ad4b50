//! The command line of `drill`.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use cli_client::options::ControllerArgs;
use cli_io::duration::parse_duration;
use cli_nodes::node_control::NodeControlArgs;

use super::plan::{DrillKind, DrillRole};

/// Options of `drill`.
#[derive(Debug, Args)]
pub struct DrillArgs {
    /// The drill to run.
    #[arg(value_enum, value_name = "DRILL")]
    pub kind: DrillKind,
    /// Number of rounds.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..=100))]
    pub rounds: u16,
    /// The broker to target; by default, the drill chooses one.
    #[arg(long, value_name = "ID")]
    pub broker: Option<i32>,
    /// With broker-kill: kill the active controller first, and the broker as soon as another controller is active.
    #[arg(long, conflicts_with = "pods")]
    pub after_failover: bool,
    /// With silence: pause only a node of this role, instead of both a broker and the active controller.
    #[arg(long, value_enum, value_name = "ROLE")]
    pub only: Option<DrillRole>,
    /// The way to stop and start nodes.
    #[command(flatten)]
    pub nodes: NodeControlArgs,
    /// Number of partitions of the temporary topic, each with three replicas.
    #[arg(long, value_name = "N", default_value_t = 12, value_parser = clap::value_parser!(u16).range(1..=200))]
    pub partitions: u16,
    /// Records per second, of 100 bytes each; at least 50 per partition are sent.
    #[arg(long, value_name = "RECORDS", default_value_t = 1200, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    pub throughput: u32,
    /// Stop, restore all nodes and fail if a partition has no acknowledgement for this long.
    #[arg(long, value_name = "SECONDS", default_value = "30", value_parser = parse_duration)]
    pub limit: Duration,
    /// With broker-loss: fail if the repair, including balancer.repair.delay.ms, takes longer than this.
    #[arg(long, value_name = "SECONDS", default_value = "3600", value_parser = parse_duration)]
    pub repair_timeout: Duration,
    /// Run even if other topics would reject writes while the broker is down.
    #[arg(long)]
    pub allow_unavailable: bool,
    /// Write an HTML report with plots to this file; `-` prints it instead of the text report.
    #[arg(long, value_name = "FILE")]
    pub html: Option<PathBuf>,
    /// The --json output of an earlier run. The drill fails if the median of a phase is slower than in that run.
    #[arg(long, value_name = "FILE")]
    pub baseline: Option<PathBuf>,
    /// Allowed slowdown compared with the baseline; 20% is always allowed.
    #[arg(long, value_name = "SECONDS", default_value = "0.3", value_parser = parse_duration)]
    pub tolerance: Duration,
    /// Check that the drill can start, without injecting a fault.
    #[arg(long)]
    pub dry_run: bool,
    /// Connection options.
    #[command(flatten)]
    pub at: ControllerArgs,
}
