//! Checks that `status`, `explain`, `cluster check`, the console and the metrics agree on a finding, and runs its advice.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

use crate::cluster::{Cluster, ports};
use crate::console::{Console, HttpSession};
use crate::{clients, http_probe, wait};

const TIMEOUT: Duration = Duration::from_secs(120);

/// The views of one cluster.
pub struct Views {
    bootstrap: String,
    session: HttpSession,
    metrics_address: String,
    _console: Console,
}

/// One step of a finding.
#[derive(Debug)]
pub struct Step {
    pub text: String,
    pub command: Option<String>,
    pub gives_up_data: bool,
}

/// A finding as the JSON has it.
#[derive(Debug)]
pub struct Finding(pub Value);

impl Finding {
    /// Returns its summary.
    pub fn summary(&self) -> &str {
        self.0["summary"].as_str().unwrap_or_default()
    }

    /// Returns a step, counted from 0.
    pub fn step(&self, index: usize) -> Step {
        let step = &self.0["next"][index];
        Step {
            text: step["text"].as_str().unwrap_or_default().to_owned(),
            command: step["command"].as_str().map(str::to_owned),
            gives_up_data: step["cost"] == "data",
        }
    }
}

impl Views {
    /// Starts a console for a cluster that serves.
    pub fn open(cluster: &Cluster) -> Result<Views> {
        let metrics_address = format!("127.0.0.1:{}", ports::free()?);
        let console = Console::start(&cluster.bootstrap(), &["--metrics-listener", &metrics_address])?;
        let session = console.session()?;
        session.wait_for("/", "Brokers serving")?;
        Ok(Views {
            bootstrap: cluster.bootstrap(),
            session,
            metrics_address,
            _console: console,
        })
    }

    /// Waits until every view has a finding with this code and the same steps, and returns it.
    pub fn agree_on(&self, code: &str) -> Result<Finding> {
        self.agree_while(code, || Ok(()))
    }

    /// Like [`Self::agree_on`], and repeats `provoke` meanwhile.
    pub fn agree_while(&self, code: &str, mut provoke: impl FnMut() -> Result<()>) -> Result<Finding> {
        wait::until(code, TIMEOUT, || {
            // What provokes a finding usually fails.
            let _ = provoke();
            let (succeeds, findings) = self.findings("status --check")?;
            let finding = with_code(findings, code).context("status")?;
            let is_problem = ["degraded", "read-only", "unavailable"]
                .iter()
                .any(|severity| finding["severity"] == *severity);
            ensure!(!(is_problem && succeeds), "status --check succeeds");
            for command in ["explain", "cluster check"] {
                let other = with_code(self.findings(command)?.1, code).context(command)?;
                ensure!(
                    other["next"] == finding["next"],
                    "{command} advises {}",
                    other["next"]
                );
            }
            self.check_console("/", code)?;
            Ok(Finding(finding))
        })
    }

    /// Waits until `cluster check` and the console have a risk with this code, and returns it.
    pub fn agree_on_risk(&self, code: &str) -> Result<Finding> {
        wait::until(code, TIMEOUT, || {
            let finding = with_code(self.findings("cluster check")?.1, code)?;
            self.check_console("/risks", code)?;
            Ok(Finding(finding))
        })
    }

    /// Waits until `status` has a finding with this code, and the commands that need this cluster's controllers fail with it.
    pub fn agree_without_controllers(&self, code: &str) -> Result<Finding> {
        wait::until(code, TIMEOUT, || {
            let finding = with_code(self.findings("status")?.1, code)?;
            for command in ["explain", "cluster check"] {
                let output = clients::millrace_command(&self.bootstrap, command)?.output()?;
                let text = String::from_utf8([output.stdout, output.stderr].concat())?;
                ensure!(text.contains(&format!("[{code}")), "{command}: {text}");
            }
            self.check_console("/", code)?;
            Ok(Finding(finding))
        })
    }

    /// Runs the command of a step as it is printed, followed by `more`.
    pub fn follow(&self, step: &Step, more: &str) -> Result<String> {
        let command = step
            .command
            .as_deref()
            .and_then(|command| command.strip_prefix("millrace "));
        let line = format!(
            "{} {more}",
            command.with_context(|| format!("no command in: {}", step.text))?
        );
        clients::millrace(&self.bootstrap, line.trim_end())
    }

    /// Waits until no view has any of these codes, and `status --check` succeeds.
    pub fn cleared(&self, codes: &[&str]) -> Result<()> {
        wait::until("the end of the findings", TIMEOUT, || {
            let (succeeds, findings) = self.findings("status --check")?;
            ensure!(succeeds, "{findings:#?}");
            let all = [
                findings,
                self.findings("explain")?.1,
                self.findings("cluster check")?.1,
            ]
            .concat();
            let found = BTreeSet::from_iter(all.iter().filter_map(|finding| finding["code"].as_str()));
            for code in codes {
                ensure!(!found.contains(code), "{code} remains");
                ensure!(self.count_in_metric(code)? == 0, "{code} remains in the metric");
            }
            Ok(())
        })
    }

    fn findings(&self, command: &str) -> Result<(bool, Vec<Value>)> {
        let output = clients::millrace_command(&self.bootstrap, &format!("{command} --json"))?.output()?;
        let error = String::from_utf8_lossy(&output.stderr);
        let json: Value =
            serde_json::from_slice(&output.stdout).with_context(|| format!("{command}: {error}"))?;
        let lists = ["findings", "notices"]
            .into_iter()
            .filter_map(|field| json[field].as_array());
        let findings = lists.flatten().filter(|finding| finding.is_object()).cloned();
        Ok((output.status.success(), findings.collect()))
    }

    fn check_console(&self, path: &str, code: &str) -> Result<()> {
        ensure!(
            self.session.get(path)?.body().contains(&format!(">{code}<")),
            "the console lacks it"
        );
        ensure!(self.count_in_metric(code)? > 0, "the metric lacks it");
        Ok(())
    }

    fn count_in_metric(&self, code: &str) -> Result<u64> {
        let metrics = http_probe::scrape(&self.metrics_address)?.body;
        let series = metrics
            .lines()
            .find(|line| line.starts_with(&format!("millrace_findings{{code=\"{code}\"")));
        let value = series
            .and_then(|line| line.rsplit_once(' '))
            .with_context(|| format!("no series for {code}"))?
            .1;
        Ok(value.trim_end_matches(".0").parse()?)
    }
}

fn with_code(findings: Vec<Value>, code: &str) -> Result<Value> {
    let found = findings.iter().find(|finding| finding["code"] == code).cloned();
    found.with_context(|| format!("only {findings:#?}"))
}
