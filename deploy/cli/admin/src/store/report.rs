//! The results of `store check` as a table, as JSON and as an exit code.

use std::fmt::Display;

use cli_client::errors::check_failures;
use cli_io::error::CliError;
use cli_io::terminal::table::table;
use cli_io::terminal::{Style, eprint, print, print_json, print_lines};
use config::StoreLocation;
use serde::Serialize;
use serde_json::json;

/// Whether a check passed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum CheckStatus {
    Passed,
    Warning,
    Failed,
}

/// The result of one check.
#[derive(Debug, Serialize)]
pub struct CheckResult {
    name: &'static str,
    pub status: CheckStatus,
    median_ms: Option<f64>,
    max_ms: Option<f64>,
    error: Option<String>,
}

impl CheckResult {
    /// Summarises a check of something that tiered topics need.
    pub fn required(name: &'static str, latencies_ms: Result<Vec<f64>, impl Display>) -> Self {
        let (status, mut latencies_ms, error) = match latencies_ms {
            Ok(latencies_ms) => (CheckStatus::Passed, latencies_ms, None),
            Err(error) => (CheckStatus::Failed, Vec::new(), Some(error.to_string())),
        };
        latencies_ms.sort_by(f64::total_cmp);
        Self {
            name,
            status,
            median_ms: latencies_ms.get(latencies_ms.len() / 2).copied(),
            max_ms: latencies_ms.last().copied(),
            error,
        }
    }

    /// Summarises a check of something that only diskless topics need. Its failure is a warning.
    pub fn for_diskless(name: &'static str, latencies_ms: Result<Vec<f64>, impl Display>) -> Self {
        let mut result = Self::required(name, latencies_ms);
        if result.status == CheckStatus::Failed {
            result.status = CheckStatus::Warning;
        }
        result
    }

    fn row(&self) -> Vec<String> {
        let status = match self.status {
            CheckStatus::Passed => "passed",
            CheckStatus::Warning => "warning",
            CheckStatus::Failed => "failed",
        };
        let time = |ms: Option<f64>| ms.map_or_else(|| "-".to_owned(), |ms| format!("{ms:.1} ms"));
        vec![
            self.name.to_owned(),
            status.to_owned(),
            time(self.median_ms),
            time(self.max_ms),
        ]
    }
}

/// Prints the results and the warnings.
pub fn print_results(location: &StoreLocation, results: &[CheckResult], style: Style) {
    let is_usable = results.iter().all(|result| result.status != CheckStatus::Failed);
    let is_usable_for_diskless = results.iter().all(|result| result.status == CheckStatus::Passed);
    if style == Style::Json {
        return print_json(&json!({
            "url": location.to_string(),
            "usable": is_usable,
            "usable_for_diskless": is_usable_for_diskless,
            "checks": results,
        }));
    }
    let rows: Vec<_> = results.iter().map(CheckResult::row).collect();
    print_lines(table(&["CHECK", "RESULT", "MEDIAN", "MAX"], &rows));
    for line in errors(results, CheckStatus::Warning) {
        eprint(&format!("warning: {line}"));
    }
    for (purpose, is_usable) in [
        ("tiered storage", is_usable),
        ("diskless topics", is_usable_for_diskless),
    ] {
        let ability = if is_usable { "can" } else { "cannot" };
        print(&format!("{location} {ability} be used for {purpose}"));
    }
}

/// Returns an error with one line per failed check. With `needs_diskless`, a warning fails too.
pub fn outcome(results: &[CheckResult], needs_diskless: bool) -> Result<(), CliError> {
    let mut lines = errors(results, CheckStatus::Failed);
    if needs_diskless && !errors(results, CheckStatus::Warning).is_empty() {
        lines.push("the configuration needs diskless topics, which this store cannot hold".to_owned());
    }
    check_failures(&lines)
}

fn errors(results: &[CheckResult], status: CheckStatus) -> Vec<String> {
    let matching = results.iter().filter(|result| result.status == status);
    matching
        .filter_map(|result| Some(format!("{}: {}", result.name, result.error.as_ref()?)))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_required_check_fails_the_command() {
        let warned = [CheckResult::for_diskless("conditional-put", Err("ignored"))];
        assert!(outcome(&warned, false).is_ok());
        assert!(outcome(&warned, true).is_err());
        let error = outcome(&[CheckResult::required("put", Err("denied"))], false).unwrap_err();
        assert_eq!(error.to_string(), "put: denied");
    }

    #[test]
    fn row_shows_the_median_and_the_maximum() {
        let result = CheckResult::required("put", Ok::<_, String>(vec![90.0, 1.0, 2.0]));
        assert_eq!(result.row(), ["put", "passed", "2.0 ms", "90.0 ms"]);
    }
}
