//! What is to change of one resource, as it is typed.

use clap::Args;

use crate::commands::options::parse_key_value;

/// Changes to configurations.
#[derive(Debug, Args)]
pub struct ConfigChangeArgs {
    /// New values.
    #[arg(value_name = "KEY=VALUE", value_parser = parse_key_value)]
    pub set: Vec<(String, String)>,
    /// A key that falls back to what holds otherwise; may be repeated.
    #[arg(long, value_name = "KEY")]
    pub delete: Vec<String>,
    /// Values to add to a list; may be repeated.
    #[arg(long, value_name = "KEY=VALUE", value_parser = parse_key_value)]
    pub append: Vec<(String, String)>,
    /// Values to take out of a list; may be repeated.
    #[arg(long, value_name = "KEY=VALUE", value_parser = parse_key_value)]
    pub subtract: Vec<(String, String)>,
}
