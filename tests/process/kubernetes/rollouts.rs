//! Measures how long writes pause during a rollout, alone and together with a node drain.
#![cfg(feature = "nightly")]

use anyhow::{Context, Result};

use super::drills::{replaced, restart};
use super::kube_cluster::until;
use super::pod_client::under_load;
use super::release::{NODES, Release, pods};

const RUNS: usize = 3;
/// A busy machine may miss this goal, so the checks only report it.
const GAP_GOAL_SECONDS: f64 = 1.0;

/// Restarts both StatefulSets at once, three times.
pub fn alone(release: &Release) -> Result<String> {
    repeat(|| restart(release))
}

/// Drains the worker node of broker 0 during a rollout, three times.
pub fn with_drain(release: &Release) -> Result<String> {
    repeat(|| drain_during_rollout(release))
}

fn drain_during_rollout(release: &Release) -> Result<String> {
    let (namespace, node) = (&release.namespace, release.wait_until_ready()?.remove(0).node);
    under_load(release, &node, |before| {
        namespace.kubectl("rollout restart statefulset")?;
        // Once the first new broker is ready, the budget allows an eviction just as the rollout deletes the next pod.
        until("broker 2 is replaced", || {
            let mut all = pods(namespace, NODES)?.into_iter();
            all.find(|pod| pod.name == before[2].name && pod.uid != before[2].uid && pod.is_ready)
                .context("not yet")
        })?;
        let drained = namespace.kubectl(&format!("drain {node} --ignore-daemonsets --timeout=240s"));
        namespace.kubectl(&format!("uncordon {node}"))?;
        drained?;
        release.wait_for_rollout()?;
        Ok(format!(
            "{node} drained, {} pods replaced",
            replaced(release, before)?.len()
        ))
    })
}

fn repeat(run: impl Fn() -> Result<String>) -> Result<String> {
    let reports = (0..RUNS).map(|_| run()).collect::<Result<Vec<_>>>()?;
    let gap = |report: &String| {
        report
            .rsplit_once("longest gap ")?
            .1
            .strip_suffix(" s")?
            .parse()
            .ok()
    };
    let gaps: Vec<f64> = reports
        .iter()
        .map(gap)
        .collect::<Option<_>>()
        .context("the client reported no gap")?;
    let goal = if gaps.iter().all(|gap| *gap <= GAP_GOAL_SECONDS) {
        "met"
    } else {
        "MISSED"
    };
    Ok(format!(
        "longest gaps {gaps:?} s; the goal of {GAP_GOAL_SECONDS} s is {goal}\n{}",
        reports.join("\n")
    ))
}
