//! The command line of `cluster apply`.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use cli_admin::reassignment::executor::ThrottleArgs;
use cli_client::options::BootstrapArgs;
use cli_io::duration::parse_duration;
use cli_io::parse::{CommaList, flatten_lists};

use crate::init::machine::Machine;

/// Options of `cluster apply`.
#[derive(Debug, Args)]
pub struct ApplyArgs {
    /// The directory of `cluster init`.
    #[arg(value_name = "DIR")]
    pub dir: PathBuf,
    /// A Debian package of Millrace to install on every machine that has another build, or none.
    #[arg(long, value_name = "FILE")]
    pub package: Option<PathBuf>,
    /// This machine or its data disk was replaced, so its nodes may start empty and copy their data from the others.
    #[arg(long, value_name = "HOST")]
    pub replace: Vec<CommaList<Machine>>,
    /// Neither contact nor wait for this machine, which is down.
    #[arg(long, value_name = "HOST")]
    pub without: Vec<CommaList<Machine>>,
    /// Stop if a step waits this long for its nodes to be in sync.
    #[arg(long, value_name = "SECONDS", default_value = "600", value_parser = parse_duration)]
    pub timeout: Duration,
    /// The speed at which the broker of a removed machine is drained.
    #[command(flatten)]
    pub pace: ThrottleArgs,
    /// Check the files on the machines and show the difference, without changing anything.
    #[arg(long)]
    pub dry_run: bool,
    /// The connection, if it is not that of the directory's operator.
    #[command(flatten)]
    pub bootstrap: BootstrapArgs,
}

/// Returns the hosts that an option names.
pub fn hosts(lists: &[CommaList<Machine>]) -> Vec<String> {
    flatten_lists(lists)
        .iter()
        .map(|machine| machine.host.to_string())
        .collect()
}
