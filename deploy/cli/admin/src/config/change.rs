//! Command-line arguments for changing the configuration of one resource.

use clap::Args;
use cli_client::options::{parse_config_entry, parse_key_value};
use config::decides_deletion;

/// Configuration changes.
#[derive(Debug, Default, Args)]
pub struct ConfigChangeArgs {
    /// Values to set. A size may have a unit, such as retention.bytes=10GiB.
    #[arg(value_name = "KEY=VALUE", value_parser = parse_config_entry)]
    pub set: Vec<(String, String)>,
    /// Remove an override, so that the key reverts to its inherited or default value; may be repeated.
    #[arg(long, value_name = "KEY")]
    pub delete: Vec<String>,
    /// Add values to a list-valued key; may be repeated.
    #[arg(long, value_name = "KEY=VALUE", value_parser = parse_key_value)]
    pub append: Vec<(String, String)>,
    /// Remove values from a list-valued key; may be repeated.
    #[arg(long, value_name = "KEY=VALUE", value_parser = parse_key_value)]
    pub subtract: Vec<(String, String)>,
}

impl ConfigChangeArgs {
    /// Returns every key that changes.
    pub fn keys(&self) -> impl Iterator<Item = &String> {
        let pairs = [&self.set, &self.append, &self.subtract].into_iter().flatten();
        pairs.map(|(key, _)| key).chain(&self.delete)
    }

    /// Returns true if the change can make retention or compaction delete records.
    pub fn may_delete_records(&self) -> bool {
        self.keys().any(|key| decides_deletion(key))
    }
}
