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
    /// A problem is a finding with the severity degraded, read-only or unavailable. Risks, failing applications and
    /// unacknowledged losses are shown but are not problems. The manual's page operate/findings.md lists every code.
    #[arg(long)]
    pub check: bool,
    /// Refresh the status at this interval in seconds (2 by default) until Ctrl-C.
    #[arg(long, value_name = "SECONDS", num_args = 0..=1, default_missing_value = "2", conflicts_with = "check",
        value_parser = seconds_in(1..=86_400))]
    pub watch: Option<u64>,
}
