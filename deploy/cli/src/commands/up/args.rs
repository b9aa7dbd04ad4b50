//! The command line of `up`.

use std::path::PathBuf;

use clap::Args;

use crate::commands::options::parse_key_value;

/// Where everything is kept unless somebody says it.
pub const DEFAULT_DIR: &str = "./millrace-data";
/// What is held there while the command runs.
pub const UP_LOCK_FILE: &str = "up.lock";

/// Options of `up`.
#[derive(Clone, Debug, Args)]
pub struct UpArgs {
    /// How many controllers to start; they are numbered from 101, brokers from 1. On data of another number the quorum is
    /// made larger or smaller first.
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..=9))]
    pub controllers: u8,
    /// How many brokers to start.
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..=99))]
    pub brokers: u8,
    /// Where everything is kept.
    #[arg(long, value_name = "DIR", default_value = DEFAULT_DIR)]
    pub dir: PathBuf,
    /// Port of the first broker; the other brokers and then the controllers follow, then as many for their metrics, and with
    /// --secure one of each broker for logins with a password.
    #[arg(long, value_name = "PORT", default_value_t = 9092, value_parser = clap::value_parser!(u16).range(1..))]
    pub port: u16,
    /// Protect everything by TLS; certificates are made in DIR, and renewed by a start when they end soon. There is also a user
    /// with a password, and rules count.
    #[arg(long)]
    pub secure: bool,
    /// A configuration key for every node; may be repeated. `min.insync.replicas` is taken at the first start only, and
    /// changed with `millrace config set brokers` afterwards.
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = parse_key_value)]
    pub sets: Vec<(String, String)>,
}
