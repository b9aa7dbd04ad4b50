//! What a drill has printed, and how it ended.

use std::process::Output;
use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::Value;

/// Nothing takes longer unless it is broken.
pub const TIMEOUT: Duration = Duration::from_secs(60);

/// What a command has done.
#[derive(Debug)]
pub struct DrillOutput {
    /// Its exit code.
    pub code: Option<i32>,
    /// What it printed.
    pub stdout: String,
    /// What it told beside that.
    pub stderr: String,
}

impl DrillOutput {
    pub(super) fn from_output(output: Output) -> Result<DrillOutput> {
        Ok(DrillOutput {
            code: output.status.code(),
            stdout: String::from_utf8(output.stdout)?,
            stderr: String::from_utf8(output.stderr)?,
        })
    }

    /// The report of a drill that has passed with records that are all there.
    pub fn passed(&self) -> Result<Value> {
        ensure!(self.code == Some(0), "{self:#?}");
        let report: Value = self.stdout.parse()?;
        let has_written = report["records"]["acknowledged"].as_u64() > Some(0);
        ensure!(report["passed"] == true && has_written, "{report:#}");
        Ok(report)
    }

    pub(super) fn expect_exit(&self, code: i32, with: &str) -> Result<()> {
        ensure!(
            self.code == Some(code) && self.stderr.contains(with),
            "not {with:?}: {self:#?}"
        );
        Ok(())
    }
}
