//! Controller quorum failure scenarios: BC-027, BC-034.
#![cfg(feature = "ci")]

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use harness::cluster::Cluster;
use harness::quorum::{active, status};
use harness::raw::{Connection, NewTopic, code};
use harness::{TIMEOUT, queries, wait};

/// The total time for which admin calls may fail while the active controller is isolated, on an idle machine.
pub const FAILING_MAX: Duration = Duration::from_secs(8);
/// The number of topics that must be created while the active controller is isolated.
const CREATED_MIN: usize = 21;

/// Makes one attempt to create a topic through a broker.
fn create(address: &str, name: &str) -> Result<()> {
    let mut connection = Connection::open(address)?;
    connection.set_timeout(Duration::from_secs(2))?;
    let response = connection.create_topics(&[NewTopic::new(name, 1, 1)])?;
    let error = response.first().context("an answer")?.1;
    ensure!(
        error == code::NONE || error == code::TOPIC_ALREADY_EXISTS,
        "error {error}"
    );
    Ok(())
}

/// Waits until one controller is active and all have applied its log.
pub fn wait_for_convergence(cluster: &Cluster, timeout: Duration) -> Result<()> {
    wait::until("the controllers agree", timeout, || {
        let leader = status(&cluster.address(active(cluster)?)?)?;
        for id in cluster.controllers() {
            let own = status(&cluster.address(id)?)?;
            ensure!(own.term == leader.term, "controller {id} is in term {}", own.term);
            // A no-op is written twice a second, so two responses a moment apart may differ.
            let behind = leader.committed_end - own.applied_end;
            ensure!(behind.abs() <= 4, "controller {id} is {behind} behind");
        }
        Ok(())
    })
}

/// BC-027: the active controller is partitioned from the other two but not from the brokers. The cluster must be built
/// with `partitionable`. The partition lasts at least `isolate_for`, and admin calls may fail for `failing_max` in all.
pub fn isolated_leader(
    cluster: &mut Cluster,
    isolate_for: Duration,
    failing_max: Duration,
) -> Result<String> {
    let old = active(cluster)?;
    let address = cluster.address(cluster.brokers()[0])?;
    cluster.isolate(old, &cluster.controllers());
    let started = Instant::now();
    let (mut failing, mut created, mut errors) = (Duration::ZERO, 0, Vec::new());
    while failing < failing_max && (started.elapsed() < isolate_for || created < CREATED_MIN) {
        let sent_at = Instant::now();
        match create(&address, &format!("bc-027-{created}")) {
            Ok(()) => {
                created += 1;
                wait::sleep(Duration::from_millis(100));
            }
            Err(error) => {
                wait::sleep(Duration::from_millis(20));
                failing += sent_at.elapsed();
                errors.push(format!(
                    "{} ms: {error:#}",
                    sent_at.duration_since(started).as_millis()
                ));
            }
        }
    }
    let isolated_for = started.elapsed();
    cluster.heal(old, &cluster.controllers());
    ensure!(
        failing < failing_max,
        "admin calls failed for {:.1} s\n{}",
        failing.as_secs_f64(),
        errors.join("\n")
    );
    wait_for_convergence(cluster, TIMEOUT)?;
    for id in cluster.brokers() {
        let known = Connection::open(&cluster.address(id)?)?.metadata(None)?.topics;
        let kept = known
            .iter()
            .filter(|topic| topic.name.starts_with("bc-027-"))
            .count();
        ensure!(kept >= created, "broker {id} shows {kept} of {created} topics");
    }
    ensure!(
        active(cluster)? != old || cluster.controllers().len() == 1,
        "the isolated one leads again at once"
    );
    Ok(format!(
        "failing for {} ms of {} s, {created} topics kept",
        failing.as_millis(),
        isolated_for.as_secs()
    ))
}

/// BC-034: snapshots and purges race with a busy log, then all controllers are killed and must recover. The cluster
/// must have a small `metadata.log.max.record.bytes.between.snapshots`.
pub fn purge_races(cluster: &mut Cluster, busy_for: Duration) -> Result<String> {
    let address = cluster.address(cluster.brokers()[0])?;
    let mut connection = Connection::open(&address)?;
    let started = Instant::now();
    let mut changes = 0;
    while started.elapsed() < busy_for {
        let names: Vec<String> = (0..20).map(|n| format!("bc-034-{n}")).collect();
        let topics: Vec<NewTopic> = names.iter().map(|name| NewTopic::new(name, 1, 1)).collect();
        for (name, error, message) in connection.create_topics(&topics)? {
            ensure!(error == code::NONE, "create {name}: {error} {message}");
        }
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        for (name, error) in connection.delete_topics(&names)? {
            ensure!(error == code::NONE, "delete {name}: {error}");
        }
        changes += 40;
    }
    wait_for_convergence(cluster, Duration::from_secs(20))?;
    let end = status(&cluster.address(active(cluster)?)?)?.committed_end;
    for id in cluster.controllers() {
        ensure!(cluster.is_running(id), "controller {id} ended");
    }
    let all = cluster.controllers();
    cluster.kill_all(&all)?;
    for id in all {
        cluster.start(id)?;
    }
    wait_for_convergence(cluster, Duration::from_secs(30))?;
    let after = status(&cluster.address(active(cluster)?)?)?.committed_end;
    ensure!(after >= end, "the log ended at {end} and now at {after}");
    queries::brokers(&address)?;
    Ok(format!(
        "{changes} changes, log end {end}, after the restart {after}"
    ))
}

#[test]
fn bc_027_brokers_leave_an_active_controller_that_is_cut_off_from_its_quorum() {
    let mut cluster = Cluster::builder().controllers(3).partitionable().start().unwrap();
    isolated_leader(&mut cluster, Duration::ZERO, TIMEOUT).unwrap();
}
