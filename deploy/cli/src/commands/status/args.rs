//! The command line of `status`.

use clap::Args;

use crate::address::Address;
use crate::commands::options::BootstrapArgs;
use crate::parse::CommaList;

/// Options of `status`.
#[derive(Debug, Args)]
pub struct StatusArgs {
    /// Where the cluster is.
    #[command(flatten)]
    pub at: BootstrapArgs,
    /// Controllers to ask about the quorum, HOST:PORT, separated by commas; left out, brokers are asked where they are.
    #[arg(long, value_name = "HOST:PORT", env = "MILLRACE_CONTROLLERS")]
    pub controllers: Vec<CommaList<Address>>,
    /// End with exit code 1, and say why, when something is wrong or cannot be asked; with 0 when all is well.
    ///
    /// Wrong is: no controller leads, a controller is silent, still learns or serves reads only, a broker is fenced or does not answer for
    /// its disks, a log directory is full or offline, a certificate has ended or ends within 30 days, a partition has no
    /// leader, or fewer in-sync replicas than min.insync.replicas, a transaction hangs. A partition that is not on all of its
    /// replicas is shown and not wrong: after a start replicas catch up, and every write is safe meanwhile.
    #[arg(long)]
    pub check: bool,
    /// Show it again and again until Ctrl-C, every so many seconds; every 2 unless given.
    #[arg(long, value_name = "SECONDS", num_args = 0..=1, default_missing_value = "2", conflicts_with = "check",
        value_parser = clap::value_parser!(u64).range(1..=86_400))]
    pub watch: Option<u64>,
}
