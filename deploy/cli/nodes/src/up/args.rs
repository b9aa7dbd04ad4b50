//! The command line of `up`.

use std::path::PathBuf;

use clap::Args;
use cli_client::options::parse_config_entry;
use cli_console::settings::DEFAULT_PORT;

/// The default cluster directory.
pub const DEFAULT_DIR: &str = "./millrace-data";
/// The lock file that the command holds while it runs.
pub const UP_LOCK_FILE: &str = "up.lock";

/// Options of `up`.
#[derive(Clone, Debug, Args)]
pub struct UpArgs {
    /// Number of controllers. Controller ids start at 101 and broker ids at 1. If the existing cluster has a different
    /// number, the quorum is resized first.
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..=9))]
    pub controllers: u8,
    /// Number of brokers.
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..=99))]
    pub brokers: u8,
    /// Directory for the cluster's data, configuration and logs.
    #[arg(long, value_name = "DIR", default_value = DEFAULT_DIR)]
    pub dir: PathBuf,
    /// Port of the first broker. The following ports go to the other brokers, then the controllers, then each node's
    /// metrics, and with --secure each broker's SASL listener.
    #[arg(long, value_name = "PORT", default_value_t = 9092, value_parser = clap::value_parser!(u16).range(1..))]
    pub port: u16,
    /// Use TLS for all connections. Certificates are created in DIR and renewed at startup if they expire soon. Also
    /// creates a user with a password and enables ACLs.
    #[arg(long)]
    pub secure: bool,
    /// Enable tiered storage, with DIR/object-store as the object store. Later starts in DIR keep it enabled.
    #[arg(long)]
    pub tiered: bool,
    /// Make all topics diskless, with DIR/object-store as the object store. The brokers' directories are only caches.
    /// Needs a new DIR; later starts in DIR stay diskless.
    #[arg(long, conflicts_with = "tiered")]
    pub diskless: bool,
    /// Port of the web console on 127.0.0.1. If it is taken or 0, any free port is used.
    #[arg(long, value_name = "PORT", default_value_t = DEFAULT_PORT)]
    pub console_port: u16,
    /// Do not start the web console.
    #[arg(long, conflicts_with = "console_port")]
    pub no_console: bool,
    /// Port of the first broker's schema registry; the other brokers take the following ones, and 0 means any free ports. The
    /// default is 8081 if --port is 9092 and these ports are free, and otherwise those of the last start.
    #[arg(long, value_name = "PORT", value_parser = clap::value_parser!(u16).range(..=65_000))]
    pub schema_registry_port: Option<u16>,
    /// Do not start the schema registry, for example because another one uses the topic _schemas.
    #[arg(long, conflicts_with = "schema_registry_port")]
    pub no_schema_registry: bool,
    /// A configuration setting for every node; may be repeated. `min.insync.replicas` applies only at the first start;
    /// change it later with `millrace config set brokers`.
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = parse_config_entry)]
    pub sets: Vec<(String, String)>,
}
