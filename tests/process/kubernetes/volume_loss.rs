//! Pods lost together with their volumes: as fast as the disruption budget allows, and faster, followed by the manual's
//! recovery.
#![cfg(feature = "nightly")]

use std::time::Instant;

use anyhow::{Context, Result, ensure};
use harness::wait;

use super::kube_cluster::{TIMEOUT, until};
use super::pod_client::{PodClient, under_load};
use super::release::{NODES, Release, pods};

/// Evicts all pods of a role with their volumes, each as soon as Kubernetes allows.
fn evict_in_turn(release: &Release, role: &str) -> Result<String> {
    let volume = |n| {
        release.namespace.kubectl(&format!(
            "get pvc data-millrace-{role}-{n} -o jsonpath={{.metadata.uid}}"
        ))
    };
    let (started, mut moments, mut before) = (Instant::now(), Vec::new(), Vec::new());
    for n in 0..3 {
        let pod = format!("millrace-{role}-{n}");
        before.push(volume(n)?);
        release
            .namespace
            .kubectl(&format!("delete pvc data-{pod} --wait=false"))?;
        wait::until(&format!("{pod} may go"), TIMEOUT, || release.evict(&pod))?;
        moments.push(started.elapsed().as_secs());
    }
    for (n, before) in before.iter().enumerate() {
        until("a new volume", || {
            (volume(n)? != *before).then_some(()).context("the old one")
        })?;
    }
    Ok(format!("evicted at {moments:?} s"))
}

/// Evicts the controllers in three rounds, each limited to a twentieth of a CPU.
pub fn evict_controllers(release: &Release) -> Result<String> {
    let set_cpu = |cpu| {
        release.patch(
            "statefulset/millrace-controller",
            &[("resources/requests/cpu", "50m"), ("resources/limits/cpu", cpu)],
        )
    };
    set_cpu("50m")?;
    let seen = under_load(release, "", |_| {
        let rounds = (0..3).map(|_| evict_in_turn(release, "controller"));
        Ok(format!(
            "at 50m: {}",
            rounds.collect::<Result<Vec<_>>>()?.join(", ")
        ))
    })?;
    set_cpu("1")?;
    Ok(seen)
}

/// Evicts the brokers while they hold data to copy.
pub fn evict_brokers(release: &Release) -> Result<String> {
    let set_cpu = |cpu| {
        release.patch(
            "statefulset/millrace-broker",
            &[("resources/requests/cpu", "100m"), ("resources/limits/cpu", cpu)],
        )
    };
    let ballast = PodClient::start(release, "ballast", "")?;
    // Copying the ballast then takes longer than starting a pod.
    set_cpu("100m")?;
    let seen = under_load(release, "", |_| evict_in_turn(release, "broker"))?;
    set_cpu("4")?;
    Ok(format!("at 100m: {seen}\n{}", ballast.verdict()?))
}

/// Deletes two controllers with their volumes, bypassing the disruption budget.
pub fn quorum_lost(release: &Release) -> Result<String> {
    under_load(release, "", |_| {
        let (active, others) = release.active()?;
        let (one, two) = (&active.name, &others[0].name);
        release.namespace.kubectl(&format!(
            "delete pvc/data-{one} pvc/data-{two} pod/{one} pod/{two}"
        ))?;
        until("all controllers answer", || {
            release.millrace("controller recover")
        })?;
        ensure!(
            release.http_get(&others[1], "readyz").is_err(),
            "the quorum was not lost"
        );
        release.millrace("controller recover --execute")?;
        Ok(format!(
            "`millrace controller recover` went on with {}",
            others[1].name
        ))
    })
}

/// Deletes all brokers with their volumes, bypassing the disruption budget and the restart lease. This also proves that the
/// client notices lost records.
pub fn partitions_lost(release: &Release) -> Result<String> {
    let ballast = PodClient::start(release, "ballast", "")?;
    let objects = [0, 1, 2].map(|id| format!("pvc/data-millrace-broker-{id} pod/millrace-broker-{id}"));
    release
        .namespace
        .delete_recreated(&objects.join(" "), "--grace-period=1")?;
    until("the empty brokers serve", || {
        let nodes = pods(&release.namespace, NODES)?;
        ensure!(nodes.len() == 6, "{nodes:?}");
        nodes
            .iter()
            .try_for_each(|pod| release.http_get(pod, "servingz").map(drop))
    })?;
    let output = release
        .millrace("status --check")
        .err()
        .context("no partition was lost")?;
    ensure!(output.to_string().contains("without a leader"), "{output}");
    release.millrace("config set brokers unclean.leader.election.enable=true")?;
    release.wait_until_ready()?;
    release.millrace("config set brokers --delete unclean.leader.election.enable")?;
    let verdict = ballast
        .verdict()
        .err()
        .context("the client misses nothing")?
        .to_string();
    let lost = verdict
        .lines()
        .find(|line| line.starts_with("Lost"))
        .and_then(|line| line.split(':').next());
    Ok(format!(
        "the client finds: {}; all lead and are ready again",
        lost.with_context(|| verdict.clone())?
    ))
}
