//! What an operator does to the control plane and asks of it: levels, elections, the history, explanations.

pub mod dry_runs;
pub mod explained;
pub mod leaders;
pub mod levels;
pub mod past;
pub mod store;

use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};

use crate::cluster::{Cluster, NodeId};
use crate::raw::batch::Batch;
use crate::raw::requests::code;
use crate::{ask, clients, wait, watch};

const WITHIN: Duration = Duration::from_secs(60);

/// `millrace`, told where all nodes of a cluster are.
#[derive(Clone)]
pub struct Operator {
    bootstrap: String,
    controllers: String,
}

impl Operator {
    /// Of this cluster.
    pub fn of(cluster: &Cluster) -> Result<Operator> {
        let controllers = cluster.controllers().into_iter().map(|id| cluster.address(id));
        Ok(Operator {
            bootstrap: cluster.bootstrap(),
            controllers: controllers.collect::<Result<Vec<_>>>()?.join(","),
        })
    }

    fn command(&self, line: &str) -> Result<Command> {
        let mut command = clients::millrace_command(&self.bootstrap, line)?;
        command.env("MILLRACE_CONTROLLERS", &self.controllers);
        Ok(command)
    }

    /// All that a command prints, which must end with `code` and say each of `parts`.
    pub fn hears(&self, line: &str, code: i32, parts: &[&str]) -> Result<String> {
        let output = self.command(line)?.output()?;
        let said = String::from_utf8([output.stdout, output.stderr].concat())?;
        let lacking: Vec<_> = parts.iter().filter(|part| !said.contains(*part)).collect();
        ensure!(
            output.status.code() == Some(code) && lacking.is_empty(),
            "`millrace {line}`, {}, without {lacking:?}:\n{said}",
            output.status
        );
        Ok(said)
    }

    /// Of one that succeeds.
    pub fn runs(&self, line: &str) -> Result<String> {
        self.hears(line, 0, &[])
    }

    /// The same, once it says `part`.
    pub fn awaits(&self, line: &str, part: &str) -> Result<String> {
        wait::until(line, WITHIN, || self.hears(line, 0, &[part]))
    }

    /// What it prints with `--json`.
    pub fn json(&self, line: &str) -> Result<serde_json::Value> {
        Ok(serde_json::from_slice(&clients::run(
            self.command(&format!("{line} --json"))?,
            &[],
        )?)?)
    }
}

/// Writes so many records to partition 0, each once.
fn write(cluster: &Cluster, topic: &str, acks: i16, count: usize) -> Result<()> {
    let batch = Batch::of(&vec![&b"a record"[..]; count]).bytes();
    let error = wait::until("a leader that takes it", WITHIN, || {
        let error = ask::leader(&cluster.bootstrap(), topic, 0)?
            .produce(topic, 0, acks, &batch)?
            .error;
        let is_early = [code::NOT_LEADER_OR_FOLLOWER, code::UNKNOWN_TOPIC_OR_PARTITION].contains(&error);
        ensure!(!is_early, "error {error}");
        Ok(error)
    })?;
    super::expect("the write", error, &[code::NONE])
}

fn metric(cluster: &Cluster, id: NodeId, series: &str) -> Result<f64> {
    watch::value(&watch::scrape(&cluster.watched_at(id)?)?.body, series)
}
