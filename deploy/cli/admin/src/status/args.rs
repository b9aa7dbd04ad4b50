//! The command line of `status`.

use clap::Args;
use cli_client::options::BootstrapArgs;
use cli_io::address::Address;
use cli_io::duration::seconds_in;
use cli_io::parse::CommaList;

/// Options of `status`.
#[derive(Debug, Args)]
pub struct StatusArgs {
    /// Connection options.
    #[command(flatten)]
    pub at: BootstrapArgs,
    /// Controllers to query for the quorum state, as comma-separated HOST:PORT; by default, they are found through the
    /// brokers.
    #[arg(
        long,
        value_name = "HOST:PORT",
        alias = "bootstrap-controller",
        env = "MILLRACE_CONTROLLERS"
    )]
    pub controllers: Vec<CommaList<Address>>,
    /// Exit with code 1 and print the reasons if there is a problem or something cannot be queried; exit with 0 if the
    /// cluster is healthy.
    ///
    /// Problems are: no active controller; a voter that is unresponsive, still catching up or read-only; a controller of
    /// another cluster; a broker that is fenced, is rejected by the controllers, does not follow them or does not report
    /// its log directories; a full or offline log directory; a certificate that is not valid or expires within 30 days;
    /// a clock that differs enough to make clients fail;
    /// a partition with no leader or fewer in-sync replicas than min.insync.replicas; a partition, coordinator or share
    /// partition that its leader fails to serve; a hanging transaction; a node that is not in sync, or waits for a restart
    /// lease. Cordons, maintenance mode, reassignments, notices and unacknowledged losses are shown but are not problems.
    #[arg(long)]
    pub check: bool,
    /// Refresh the status at this interval in seconds (2 by default) until Ctrl-C.
    #[arg(long, value_name = "SECONDS", num_args = 0..=1, default_missing_value = "2", conflicts_with = "check",
        value_parser = seconds_in(1..=86_400))]
    pub watch: Option<u64>,
}
