//! Keeps a confirmation from doing more than its dry run showed.

use std::collections::BTreeMap;

use cli_admin::report::{ChangeReport, Losses};
use cli_client::offsets::OffsetSpec;
use cli_io::time::parse_date;
use serde_json::Value;

/// Replaces an age with the time that it means now, so that the shown command has the same effect later.
pub fn fixed_position(text: &str) -> String {
    match text.parse() {
        Ok(OffsetSpec::Timestamp(millis)) if parse_date(text).is_none() => format!("@{millis}"),
        _ => text.trim().to_owned(),
    }
}

/// Returns the new log start offsets in a report of `topic delete-records`.
pub fn log_starts(report: &ChangeReport) -> BTreeMap<i32, i64> {
    let start = |entry: &Value| {
        Some((
            entry["partition"].as_i64()?.try_into().ok()?,
            entry["log_start"].as_i64()?,
        ))
    };
    report.entries().iter().filter_map(start).collect()
}

/// Returns something of which more would be lost now.
pub fn first_increase<'a>(shown: &Losses, now: &'a Losses) -> Option<&'a String> {
    let has_grown = |(what, amount): &(&String, &u64)| shown.get(*what).is_none_or(|shown| shown < *amount);
    now.iter().find(has_grown).map(|(what, _)| what)
}
