//! The command line of `kafka-consumer-groups`.

use std::path::PathBuf;

use clap::{ArgGroup, Args};
use cli_admin::group::scope::TopicSelector;
use cli_io::time::parse_time;

use crate::tools::connection::Connection;

/// Options of `kafka-consumer-groups`.
#[derive(Args)]
#[command(group = ArgGroup::new("action").required(true), group = ArgGroup::new("view"))]
#[command(group = ArgGroup::new("target").conflicts_with_all(["list", "describe", "delete", "delete_offsets"]))]
pub struct GroupsArgs {
    #[command(flatten)]
    pub connection: Connection,
    #[arg(long, group = "action")]
    pub list: bool,
    #[arg(long, group = "action")]
    pub describe: bool,
    #[arg(long, group = "action", requires = "target")]
    pub reset_offsets: bool,
    #[arg(long, group = "action", conflicts_with_all = ["topic", "all_topics"])]
    pub delete: bool,
    #[arg(long, group = "action", requires = "topic", conflicts_with_all = ["all_groups", "all_topics"])]
    pub delete_offsets: bool,
    #[arg(long, required_unless_present_any = ["list", "all_groups"])]
    pub group: Vec<String>,
    #[arg(long, conflicts_with = "group")]
    pub all_groups: bool,
    #[arg(long, value_name = "TOPIC[:N,…]")]
    pub topic: Vec<TopicSelector>,
    #[arg(long, conflicts_with = "topic")]
    all_topics: bool,
    #[arg(long, group = "view")]
    offsets: bool,
    #[arg(long, group = "view")]
    pub members: bool,
    #[arg(long, group = "view", num_args = 0..=1, default_missing_value = "")]
    pub state: Option<String>,
    #[arg(long = "type", num_args = 0..=1, default_missing_value = "")]
    pub kind: Option<String>,
    /// Only with --members or --state.
    #[arg(long)]
    pub verbose: bool,
    #[arg(long, conflicts_with_all = ["execute", "delete", "delete_offsets"])]
    dry_run: bool,
    #[arg(long)]
    pub execute: bool,
    #[arg(long)]
    pub export: bool,
    #[arg(long, group = "target")]
    to_earliest: bool,
    #[arg(long, group = "target")]
    to_latest: bool,
    #[arg(long, group = "target")]
    to_current: bool,
    #[arg(long, group = "target")]
    to_offset: Option<i64>,
    #[arg(long, group = "target", allow_hyphen_values = true, value_parser = parse_time)]
    to_datetime: Option<i64>,
    #[arg(long, group = "target")]
    by_duration: Option<String>,
    #[arg(long, group = "target", allow_negative_numbers = true)]
    shift_by: Option<i64>,
    #[arg(long, group = "target", value_name = "FILE")]
    pub from_file: Option<PathBuf>,
    /// Has no effect.
    #[arg(long)]
    timeout: Option<String>,
}

impl GroupsArgs {
    /// Checks the combinations that the parser cannot.
    pub fn check(&self) -> Result<(), &'static str> {
        if self.reset_offsets && self.topic.is_empty() && !self.all_topics && self.from_file.is_none() {
            return Err("--reset-offsets needs --topic or --all-topics");
        }
        if self.describe && self.verbose && !self.members && self.state.is_none() {
            return Err("--verbose needs --members or --state");
        }
        Ok(())
    }

    /// Returns true if neither option says whether the offsets are reset.
    pub const fn is_implicit_dry_run(&self) -> bool {
        !self.execute && !self.dry_run
    }

    /// Returns true if the offsets are reset to those of a time.
    pub const fn is_by_time(&self) -> bool {
        self.to_datetime.is_some() || self.by_duration.is_some()
    }

    /// Returns the option of `millrace group reset-offsets` for any target but a file.
    pub fn target_option(&self) -> String {
        if self.to_earliest {
            "--to-earliest".to_owned()
        } else if self.to_latest {
            "--to-latest".to_owned()
        } else if let Some(offset) = self.to_offset {
            format!("--to-offset={offset}")
        } else if let Some(millis) = self.to_datetime {
            format!("--to-datetime=@{millis}")
        } else if let Some(span) = &self.by_duration {
            format!("--by-duration={span}")
        } else {
            format!("--shift-by={}", self.shift_by.unwrap_or(0))
        }
    }
}
