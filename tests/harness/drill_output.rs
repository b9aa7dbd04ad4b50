//! The output and exit code of a drill.

use std::process::Output;
use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::Value;

/// Only a broken run takes longer.
pub const TIMEOUT: Duration = Duration::from_secs(60);

/// The result of a finished command.
#[derive(Debug)]
pub struct DrillOutput {
    pub code: Option<i32>,
    pub stdout: String,
    pub stderr: String,
}

impl DrillOutput {
    pub fn from_output(output: Output) -> Result<DrillOutput> {
        Ok(DrillOutput {
            code: output.status.code(),
            stdout: String::from_utf8(output.stdout)?,
            stderr: String::from_utf8(output.stderr)?,
        })
    }

    /// Checks that the drill passed and wrote records, and returns its JSON report.
    pub fn passed(&self) -> Result<Value> {
        ensure!(self.code == Some(0), "{self:#?}");
        let report: Value = self.stdout.parse()?;
        let has_written = report["records"]["acknowledged"].as_u64() > Some(0);
        ensure!(report["passed"] == true && has_written, "{report:#}");
        Ok(report)
    }

    /// Checks the exit code, and that standard error contains `with`.
    pub fn expect_exit(&self, code: i32, with: &str) -> Result<()> {
        ensure!(
            self.code == Some(code) && self.stderr.contains(with),
            "not {with:?}: {self:#?}"
        );
        Ok(())
    }
}
