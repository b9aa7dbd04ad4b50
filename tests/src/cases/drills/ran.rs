//! What a drill has printed, and how it ended.

use std::process::Output;
use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::Value;

/// Nothing takes longer unless it is broken.
pub const WITHIN: Duration = Duration::from_secs(60);

/// What a command has done.
#[derive(Debug)]
pub struct Ran {
    /// Its exit code.
    pub code: Option<i32>,
    /// What it printed.
    pub answer: String,
    /// What it told beside that.
    pub told: String,
}

impl Ran {
    pub(super) fn of(output: Output) -> Result<Ran> {
        Ok(Ran {
            code: output.status.code(),
            answer: String::from_utf8(output.stdout)?,
            told: String::from_utf8(output.stderr)?,
        })
    }

    /// The report of a drill that has passed with records that are all there.
    pub fn passed(&self) -> Result<Value> {
        ensure!(self.code == Some(0), "{self:#?}");
        let report: Value = self.answer.parse()?;
        let has_written = report["records"]["acknowledged"].as_u64() > Some(0);
        ensure!(report["passed"] == true && has_written, "{report:#}");
        Ok(report)
    }

    pub(super) fn ended(&self, code: i32, with: &str) -> Result<()> {
        ensure!(
            self.code == Some(code) && self.told.contains(with),
            "not {with:?}: {self:#?}"
        );
        Ok(())
    }
}
