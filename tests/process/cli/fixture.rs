//! Waits for the output of `status` and `explain`.
#![cfg(feature = "ci")]

use std::time::Duration;

use anyhow::ensure;
use harness::cluster::{Cluster, NodeId};
use harness::raw::NewTopic;
use harness::{clients, queries, wait};

const TIMEOUT: Duration = Duration::from_secs(90);

/// Waits until a command, which is given only the brokers, exits with `code` and prints all `parts`.
pub fn wait_for(cluster: &Cluster, line: &str, code: i32, parts: &[&str]) -> String {
    let attempt = || {
        let output = clients::millrace_command(&cluster.bootstrap(), line)?.output()?;
        let text = String::from_utf8([output.stdout, output.stderr].concat())?;
        let is_expected = output.status.code() == Some(code) && parts.iter().all(|part| text.contains(part));
        ensure!(is_expected, "{}:\n{text}", output.status);
        Ok(text)
    };
    wait::until(line, TIMEOUT, attempt).unwrap()
}

/// Returns the addresses of these nodes, separated by commas.
pub fn addresses(cluster: &Cluster, ids: &[NodeId]) -> String {
    let all: Vec<String> = ids.iter().map(|id| cluster.address(*id).unwrap()).collect();
    all.join(",")
}

/// Creates a topic with one partition on these brokers.
pub fn create_topic(cluster: &Cluster, name: &str, replicas: &[i32]) {
    let topic = NewTopic::new(name, 1, 1).assigned(&[(0, replicas)]);
    queries::create_topic(&cluster.bootstrap(), topic).unwrap();
}
