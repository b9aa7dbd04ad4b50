//! The command line of `cluster init`.

use std::path::PathBuf;

use clap::Args;
use cli_client::profiles;
use cli_io::parse::CommaList;

use super::machine::Machine;

/// Options of `cluster init`.
#[derive(Debug, Args)]
pub struct InitArgs {
    /// Directory for the files. It holds the CA's key, so keep it and protect it.
    #[arg(value_name = "DIR")]
    pub dir: PathBuf,
    /// The machines that run a broker, at least three, as in kafka-1.example=zone-a. HOST is the name or address at which
    /// nodes and clients reach the machine. By default, those that DIR was written for.
    #[arg(value_name = "HOST[=RACK]")]
    pub brokers: Vec<CommaList<Machine>>,
    /// A machine that runs a controller, with or without a broker; give three or five. By default, three of the brokers'
    /// machines, in different racks.
    #[arg(long = "controller-host", value_name = "HOST[=RACK]")]
    pub controllers: Vec<CommaList<Machine>>,
    /// Take a machine without a controller out of the cluster. `cluster apply` then drains and stops its broker. To take that
    /// back, list the machine again.
    #[arg(long, value_name = "HOST", conflicts_with_all = ["brokers", "controllers"])]
    pub remove: Vec<CommaList<Machine>>,
    /// The name of the CLI's profile for this cluster; by default, that of DIR. A later run creates a profile only with this option.
    #[arg(long, value_parser = profiles::parse_name)]
    pub name: Option<String>,
    /// Show what would change, without writing any file.
    #[arg(long)]
    pub dry_run: bool,
}
