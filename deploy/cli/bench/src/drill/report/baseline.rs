//! Compares a drill with an earlier run to detect regressions.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use cli_io::error::CliError;
use serde::Deserialize;

use super::results::{Phase, Report, Spread, format_seconds, millis};

/// The relevant parts of an earlier report.
#[derive(Debug, Deserialize)]
pub struct Baseline {
    drill: String,
    summary: BTreeMap<Phase, Spread>,
}

impl Baseline {
    /// Reads the `--json` output of the same drill from a file or pipe.
    pub fn read(path: &Path, drill: &str) -> Result<Self, CliError> {
        let text = host::read_config_file(path).map_err(|error| error.to_string());
        let baseline = text.and_then(|text| Self::parse(&text, drill));
        baseline.map_err(|reason| CliError::usage(format!("--baseline {}: {reason}", path.display())))
    }

    pub(super) fn parse(text: &str, drill: &str) -> Result<Self, String> {
        let baseline: Self = serde_json::from_str(text).map_err(|error| {
            format!("the file is not the standard output of `millrace drill --json`: {error}")
        })?;
        if baseline.drill != drill {
            return Err(format!(
                "the baseline is from the drill {:?}, not from {drill}",
                baseline.drill
            ));
        }
        if baseline.summary.is_empty() {
            Err("the baseline drill was stopped before it measured anything".to_owned())
        } else {
            Ok(baseline)
        }
    }
}

impl Report {
    /// Adds a failure for each phase whose median exceeds the baseline by more than both 20% and `tolerance`.
    pub fn compare(&mut self, baseline: &Baseline, tolerance: Duration) {
        for (phase, before) in &baseline.summary {
            let before_ms = before.median_ms;
            let allowed = before_ms.saturating_add(millis(tolerance).max(before_ms / 5));
            if let Some(now_ms) = self
                .summary
                .get(phase)
                .map(|now| now.median_ms)
                .filter(|now_ms| allowed < *now_ms)
            {
                self.fail(format!(
                    "regression: the median of \"{}\" is {}, compared with {} in the baseline",
                    phase.label(),
                    format_seconds(now_ms),
                    format_seconds(before_ms)
                ));
            }
        }
    }
}
