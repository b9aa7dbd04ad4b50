//! Drills on pods and worker nodes that keep their volumes.
#![cfg(feature = "nightly")]

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use harness::tools::chart;
use harness::wait;

use super::kube_cluster::{Hook, until};
use super::pod_client::under_load;
use super::release::{NODES, Pod, Release, pods};

/// Duration of a node or DNS outage.
const OUTAGE: Duration = Duration::from_secs(30);

/// Waits until the pods are ready and returns them. Each must be new and must not have restarted.
pub fn replaced(release: &Release, before: &[Pod]) -> Result<Vec<Pod>> {
    let after = release.wait_until_ready()?;
    for (before, after) in before.iter().zip(&after) {
        ensure!(
            before.uid != after.uid && after.restarts == 0,
            "{before:?} became {after:?}"
        );
    }
    Ok(after)
}

/// Restarts both StatefulSets at once.
pub fn restart(release: &Release) -> Result<String> {
    under_load(release, "", |before| {
        release.namespace.kubectl("rollout restart statefulset")?;
        release.wait_for_rollout()?;
        Ok(format!("{} pods replaced", replaced(release, before)?.len()))
    })
}

/// Rolls out a new image to every container.
pub fn new_image(release: &Release) -> Result<String> {
    under_load(release, "", |before| {
        let image = &release.kube.next_image;
        release
            .namespace
            .kubectl(&format!("set image statefulset,deployment --all *={image}"))?;
        release.wait_for_rollout()?;
        ensure!(replaced(release, before)?.iter().all(|pod| pod.image == *image));
        Ok("all run it".into())
    })
}

/// Drains the worker node of the active controller.
pub fn drain(release: &Release) -> Result<String> {
    let node = release.active()?.0.node;
    under_load(release, &node, |before| {
        let started = Instant::now();
        let drained = release
            .namespace
            .kubectl(&format!("drain {node} --ignore-daemonsets --timeout=240s"));
        let elapsed = started.elapsed().as_secs_f64();
        wait::sleep(OUTAGE / 3);
        release.namespace.kubectl(&format!("uncordon {node}"))?;
        drained?;
        let gone = before
            .iter()
            .zip(release.wait_until_ready()?)
            .filter(|(before, after)| before.uid != after.uid);
        Ok(format!("{} nodes left {node} in {elapsed:.1} s", gone.count()))
    })
}

/// Deletes all pods gracefully at the same time.
pub fn all_deleted(release: &Release) -> Result<String> {
    under_load(release, "", |before| {
        release.namespace.kubectl("delete pods --all --wait=false")?;
        Ok(format!("{} nodes replaced", replaced(release, before)?.len()))
    })
}

/// Kills the active controller five times with SIGKILL. Failover within a second is a goal, which a busy machine may
/// miss.
pub fn active_killed(release: &Release) -> Result<String> {
    under_load(release, "", |_| {
        let mut times = Vec::new();
        for _ in 0..5 {
            let (active, others) = release.active()?;
            let exec_prefix = release.client_on(|node| node == active.node)?;
            let line = format!(
                "{exec_prefix} kill {} {} {}",
                release.namespace.0, others[0].address, others[1].address
            );
            times.push(release.clients.kubectl(&line)?.parse::<u32>()?);
            release
                .namespace
                .kubectl(&format!("delete pod {} --wait=false", active.name))?;
        }
        let goal = if times.iter().all(|time| *time <= 1_000) {
            "met"
        } else {
            "MISSED"
        };
        Ok(format!(
            "another is active after {times:?} ms; the goal of 1 s is {goal}"
        ))
    })
}

/// Deletes all pods with almost no grace period, so that they return at new addresses.
pub fn addresses_changed(release: &Release) -> Result<String> {
    under_load(release, "", |before| {
        release
            .namespace
            .kubectl(&format!("delete {NODES} --grace-period=1 --wait=false"))?;
        let after = replaced(release, before)?;
        let kept = before
            .iter()
            .zip(&after)
            .find(|(before, after)| before.address == after.address);
        ensure!(kept.is_none(), "this cluster gave an address again: {kept:?}");
        Ok(format!("{} new addresses", after.len()))
    })
}

/// Powers off the worker node of the active controller.
pub fn power_cut(release: &Release) -> Result<String> {
    let (power, (active, _)) = (Hook::named("POWER")?, release.active()?);
    under_load(release, &active.node, |_| {
        power.run(&["off", &active.node])?;
        wait::sleep(OUTAGE);
        let response = release.http_get(&active, "livez");
        power.run(&["on", &active.node])?;
        ensure!(response.is_err(), "{} ran on", active.name);
        Ok(format!("{} was off for {} s", active.node, OUTAGE.as_secs()))
    })
}

/// Takes DNS down while all nodes start.
pub fn dns_outage(release: &Release) -> Result<String> {
    let dns = Hook::named("DNS")?;
    under_load(release, "", |before| {
        dns.run(&["off"])?;
        let meanwhile = cold_start(release);
        dns.run(&["on"])?;
        let started = Instant::now();
        ensure!(!meanwhile?.iter().any(|pod| pod.is_ready), "names were resolved");
        replaced(release, before)?;
        Ok(format!(
            "no node ended; ready {:.1} s after the names",
            started.elapsed().as_secs_f64()
        ))
    })
}

/// Recreates all pods, lets them run for the length of an outage, and returns them.
fn cold_start(release: &Release) -> Result<Vec<Pod>> {
    release.namespace.delete_recreated(NODES, "")?;
    until("all run", || {
        let all = pods(&release.namespace, NODES)?;
        ensure!(all.len() == 6);
        all.iter()
            .try_for_each(|pod| release.http_get(pod, "livez").map(drop))
    })?;
    wait::sleep(OUTAGE);
    pods(&release.namespace, NODES)
}

/// Triggers the normal renewal by raising the requested validity until less than a third of it remains.
pub fn certificates_renewed(release: &Release) -> Result<String> {
    let expiry = |pod: &Pod| {
        let scrape = release.http_get(pod, "metrics")?;
        let own = |line: &&str| line.starts_with("millrace_certificate_expiry") && line.contains("keystore");
        let expiry = scrape.lines().find(own).and_then(|line| line.rsplit(' ').next());
        anyhow::Ok(expiry.context("no certificate is shown")?.parse::<f64>()?)
    };
    under_load(release, "", |before| {
        let expiries = before.iter().map(expiry).collect::<Result<Vec<_>>>()?;
        release.patch("deployment/millrace-secrets", &[("args/2", "--valid=1200d")])?;
        for (pod, old) in before.iter().zip(expiries) {
            until(&format!("{} has a new one", pod.name), || {
                (old < expiry(pod)?).then_some(()).context("not yet")
            })?;
        }
        ensure!(release.wait_until_ready()? == before, "a node was started again");
        Ok("all six show new ones, and none was started again".into())
    })
}

/// Runs `millrace drill --pods` as the manual describes.
pub fn cli_drills(release: &Release) -> Result<String> {
    let manifests = String::from_utf8(chart::kustomize(&chart::path("drills"))?)?;
    let manifests = manifests.replace(
        "namespace: millrace",
        &format!("namespace: {}", release.namespace.0),
    );
    let image = |line: &str| match line.split_once("image: localhost/") {
        Some((before, _)) => format!("{before}image: {}\n", release.kube.image),
        None => format!("{line}\n"),
    };
    let manifests: String = manifests.lines().map(image).collect();
    release.namespace.kubectl_with_input("apply -f -", &manifests)?;
    release
        .namespace
        .kubectl("rollout status deployment/millrace-drill --timeout=120s")?;
    let run_drill = |drill: &str| {
        let line = format!("exec deployment/millrace-drill -- millrace drill {drill} --pods --json");
        let report: serde_json::Value = release.namespace.kubectl(&line)?.parse()?;
        let (gap, step) = (&report["summary"]["gap"]["worst_ms"], &report["steps"][0]);
        Ok(format!(
            "{drill}: longest gap {gap} ms; {} {}",
            step["what"], step["phases_ms"]
        ))
    };
    let drills = [
        "silence",
        "broker-kill",
        "controller-kill",
        "node-loss",
        "broker-term",
        "roll",
    ];
    let results = drills.into_iter().map(run_drill).collect::<Result<Vec<_>>>();
    release.namespace.kubectl_with_input("delete -f -", &manifests)?;
    Ok(results?.join("\n"))
}
