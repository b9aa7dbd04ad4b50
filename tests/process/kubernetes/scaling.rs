//! Scaling under load with only `kubectl scale`.
#![cfg(feature = "nightly")]

use std::time::Instant;

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use super::kube_cluster::{Namespace, until};
use super::pod_client::{PodClient, under_load};
use super::release::{Release, all_ready};

/// Waits until the pods are ready and the cluster is healthy with exactly this many voters and brokers.
pub fn wait_for_size(namespace: &Namespace, expected: [usize; 2]) -> Result<()> {
    until(&format!("{expected:?} controllers and brokers"), || {
        all_ready(namespace)?;
        let line = "exec millrace-controller-0 -- millrace status --check --json";
        let status: Value = namespace.kubectl(line)?.parse()?;
        let lists = [&status["quorum"]["controllers"], &status["brokers"]];
        ensure!(
            lists.map(|list| list.as_array().map_or(0, Vec::len)) == expected,
            "{status}"
        );
        Ok(())
    })
}

/// Scales a role and describes how long it took.
fn scale(release: &Release, role: &str, replicas: usize) -> Result<String> {
    let started = Instant::now();
    release.namespace.kubectl(&format!(
        "scale statefulset millrace-{role} --replicas={replicas}"
    ))?;
    wait_for_size(
        &release.namespace,
        if role == "broker" {
            [3, replicas]
        } else {
            [replicas, 3]
        },
    )?;
    Ok(format!("{replicas} in {} s", started.elapsed().as_secs()))
}

/// Scales the controllers up from one and down again. Each loses its volume once, and removed ones return on their old
/// volumes.
pub fn controllers(release: &Release) -> Result<String> {
    under_load(release, "", |_| {
        let mut steps = Vec::new();
        for (replicas, lost) in [(3, 0..2), (5, 3..5), (3, 2..3), (5, 0..0), (3, 0..0)] {
            steps.push(scale(release, "controller", replicas)?);
            for n in lost {
                let pod = format!("millrace-controller-{n}");
                release
                    .namespace
                    .delete_recreated(&format!("pvc/data-{pod} pod/{pod}"), "")?;
                wait_for_size(&release.namespace, [replicas, 3])?;
            }
        }
        Ok(format!("1, then {}; five volumes lost", steps.join(", ")))
    })
}

/// Scales the brokers up and down with 300 partitions.
pub fn brokers(release: &Release) -> Result<String> {
    scale(release, "controller", 3)?;
    let client = PodClient::start(release, "wide", "")?;
    let more = scale(release, "broker", 5)?;
    release.millrace("partition balance --execute")?;
    let seen: Value = release.millrace("partition balance --json")?.parse()?;
    let held = [3, 4].map(|id| seen["brokers"][id]["before"]["replicas"].as_u64().unwrap_or(0));
    ensure!(held.iter().all(|held| *held >= 100), "the new ones hold {held:?}");
    let fewer = scale(release, "broker", 3)?;
    Ok(format!(
        "{more}, balanced to {held:?} replicas on the new ones, {fewer}\n{}",
        client.verdict()?
    ))
}

/// Two brokers cannot hold three replicas, so the third reports the reason and keeps serving until it is scaled back up.
pub fn too_few(release: &Release) -> Result<String> {
    scale(release, "controller", 3)?;
    under_load(release, "", |_| {
        release
            .namespace
            .kubectl("scale statefulset millrace-broker --replicas=2")?;
        let output = until("it says why", || {
            let log = release.namespace.kubectl("logs millrace-broker-2 -c scale")?;
            log.lines()
                .find(|line| line.contains("cannot drain"))
                .map(str::to_owned)
                .context(log)
        })?;
        until("status and an Event report it, and nothing else is wrong", || {
            let status: Value = release.millrace("status --json")?.parse()?;
            ensure!(status["problems"] == status["blocked_scale_downs"], "{status}");
            let events = release
                .namespace
                .kubectl("get events --field-selector reason=ScaleDownBlocked")?;
            events.find("cannot drain").context("no Event")
        })?;
        Ok(format!("{output}\nback to {}", scale(release, "broker", 3)?))
    })
}
