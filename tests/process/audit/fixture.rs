//! Searches the audit log of a cluster.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use harness::clients::millrace;
use harness::cluster::Cluster;
use harness::wait;
use serde_json::Value;

use super::ocsf;

/// Returns the events that `millrace audit` finds with these arguments. Each must be valid in its OCSF class.
pub fn search(cluster: &Cluster, arguments: &str) -> Result<Vec<Value>> {
    let text = millrace(&cluster.bootstrap(), format!("audit --json {arguments}").trim())?;
    let events: Vec<Value> = text.lines().map(serde_json::from_str).collect::<Result<_, _>>()?;
    for event in &events {
        ocsf::validate(event).with_context(|| event.to_string())?;
    }
    Ok(events)
}

/// Waits until a search finds an event, and returns the first.
#[track_caller]
pub fn wait_for_event(cluster: &Cluster, arguments: &str) -> Value {
    let first = || {
        let mut events = search(cluster, arguments)?;
        ensure!(!events.is_empty(), "no event");
        Ok(events.remove(0))
    };
    wait::until(arguments, Duration::from_secs(60), first).unwrap()
}
