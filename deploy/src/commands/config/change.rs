//! What is to change of one resource, as it is typed.

use clap::Args;

use crate::commands::options::pair;

/// Changes to configurations.
#[derive(Debug, Args)]
pub struct Change {
    /// New values.
    #[arg(value_name = "KEY=VALUE", value_parser = pair)]
    pub set: Vec<(String, String)>,
    /// A key that falls back to what holds otherwise; may be repeated.
    #[arg(long, value_name = "KEY")]
    pub delete: Vec<String>,
    /// Values to add to a list; may be repeated.
    #[arg(long, value_name = "KEY=VALUE", value_parser = pair)]
    pub append: Vec<(String, String)>,
    /// Values to take out of a list; may be repeated.
    #[arg(long, value_name = "KEY=VALUE", value_parser = pair)]
    pub subtract: Vec<(String, String)>,
}
