//! An earlier run, against which this one must not have become slower.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use serde::Deserialize;

use super::figures::{Phase, Report, Spread, millis, seconds};
use crate::outcome::Failure;

/// What counts of it.
#[derive(Debug, Deserialize)]
pub struct Baseline {
    drill: String,
    summary: BTreeMap<Phase, Spread>,
}

impl Baseline {
    /// From a file or a pipe with what `--json` printed for the same drill.
    pub fn read(path: &Path, drill: &str) -> Result<Self, Failure> {
        let text = host::read_config_file(path).map_err(|error| error.to_string());
        let baseline = text.and_then(|text| Self::of(&text, drill));
        baseline.map_err(|why| Failure::Usage(vec![format!("--baseline {}: {why}", path.display())]))
    }

    pub(super) fn of(text: &str, drill: &str) -> Result<Self, String> {
        let baseline: Self = serde_json::from_str(text).map_err(|error| {
            format!("this is not what `millrace drill --json` prints on standard output: {error}")
        })?;
        if baseline.drill != drill {
            return Err(format!("it is of the drill {:?}, not of {drill}", baseline.drill));
        }
        match baseline.summary.is_empty() {
            true => Err("its drill was stopped before anything was measured".to_owned()),
            false => Ok(baseline),
        }
    }
}

impl Report {
    /// Fails for each phase whose median is later than it was, by more than a fifth and more than the tolerance.
    pub fn compare(&mut self, baseline: &Baseline, tolerance: Duration) {
        for (phase, before) in &baseline.summary {
            let was = before.median_ms;
            let allowed = was.saturating_add(millis(tolerance).max(was / 5));
            if let Some(is) = self
                .summary
                .get(phase)
                .map(|now| now.median_ms)
                .filter(|is| allowed < *is)
            {
                self.fail(format!(
                    "regression: {} at {}, and {} in the baseline",
                    phase.words(),
                    seconds(is),
                    seconds(was)
                ));
            }
        }
    }
}
