//! The kill script: replication factor 3, min.insync.replicas 2, default timeouts, an idempotent load of at least 2,000
//! records per second, and every kind of kill.
#![cfg(feature = "nightly")]

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use harness::cluster::{Cluster, NodeId, broker};
use harness::quorum::active;
use harness::tools::verified_load::{FaultTiming, VerifiedLoad};
use harness::wait;

use crate::quorum::faults;
use crate::report::{Report, at_least};

/// Duration of the fault-free baseline.
const BASELINE_DURATION: Duration = Duration::from_secs(15);

/// A killed broker's partitions must accept writes again within this time.
const BROKER_GAP_MAX: Duration = Duration::from_secs(3);

/// Maximum that a controller fault may add to the baseline's longest gap.
const CONTROLLER_GAP_OVER_BASELINE: Duration = Duration::from_millis(100);

/// The next metadata commit after SIGKILL of the active controller.
const COMMIT_AFTER_KILL_MAX: Duration = Duration::from_millis(1500);

/// The next metadata commit after SIGTERM of the active controller.
const COMMIT_AFTER_TERM_MAX: Duration = Duration::from_millis(500);

/// Minimum acknowledged records for a check to be meaningful.
const CHECK_RECORDS_MIN: u64 = 2_000;

/// At the pace of the load, this takes longer than a session timeout.
const RECORDS_OF_A_SESSION_TIMEOUT: usize = 30_000;

/// The fewest records acknowledged over the whole script.
const ALL_RECORDS_MIN: u64 = 60_000;

/// Runs the kill script and the controller partition check.
pub fn checks(report: &mut Report) {
    if report.selects_any("kill") {
        script(report);
    }
    report.check("cut one controller off", isolate_active);
}

fn script(report: &mut Report) {
    let cluster = Cluster::builder().controllers(3).brokers(3).start();
    let mut load = match cluster.and_then(|cluster| VerifiedLoad::start(cluster, BASELINE_DURATION)) {
        Ok(load) => load,
        Err(error) => return report.check("kill", || Err(error)),
    };
    for id in load.cluster.brokers() {
        report.check(&format!("kill broker {id}, restart"), || {
            kill_broker(&mut load, id)
        });
    }
    report.check("kill the active controller", || kill_active(&mut load));
    report.check("kill the next active controller", || kill_active(&mut load));
    report.check("kill SIGTERM the active controller", || {
        terminate_active(&mut load)
    });
    report.check("kill all controllers, restart", || {
        let all = load.cluster.controllers();
        let timing = load.inject(|load| kill_and_restart(load, &all))?;
        ensure_controller_gap(&load, timing)?;
        summarize(&load, timing)
    });
    report.check("kill all six, restart", || {
        let all = [load.cluster.controllers(), load.cluster.brokers()].concat();
        let timing = load.inject(|load| kill_and_restart(load, &all))?;
        summarize(&load, timing)
    });
    report.check("kill and wipe a broker, restart", || {
        // A stream that breaks before it is one session timeout (9 s) old does not count as a crash: the brokers have
        // only just returned, and the controller may be at fault.
        load.wait_for_acks(RECORDS_OF_A_SESSION_TIMEOUT)?;
        let timing = load.inject(|load| {
            load.cluster.kill(broker(2))?;
            load.cluster.wipe(broker(2))?;
            load.wait_for_acks(2_000)?;
            load.cluster.start(broker(2))
        })?;
        ensure_gap(timing.gap, BROKER_GAP_MAX)?;
        summarize(&load, timing)
    });
    report.check("kill oracle", || {
        let verdict = load.finish()?;
        ensure!(verdict.is_valid(), "{verdict}");
        at_least(
            "records acknowledged",
            verdict.acknowledged as u64,
            ALL_RECORDS_MIN,
        )?;
        Ok(verdict.to_string())
    });
}

fn summarize(load: &VerifiedLoad, timing: FaultTiming) -> Result<String> {
    at_least(
        "records acknowledged",
        timing.acknowledged as u64,
        CHECK_RECORDS_MIN,
    )?;
    let (gap, baseline) = (timing.gap.as_millis(), load.baseline_gap.as_millis());
    Ok(format!(
        "{} acknowledged, longest gap {gap} ms, quiet {baseline} ms",
        timing.acknowledged
    ))
}

fn ensure_gap(gap: Duration, max: Duration) -> Result<()> {
    ensure!(
        gap <= max,
        "longest gap {} ms, at most {} ms",
        gap.as_millis(),
        max.as_millis()
    );
    Ok(())
}

fn ensure_controller_gap(load: &VerifiedLoad, timing: FaultTiming) -> Result<()> {
    ensure_gap(timing.gap, load.baseline_gap + CONTROLLER_GAP_OVER_BASELINE)
}

fn kill_and_restart(load: &mut VerifiedLoad, ids: &[NodeId]) -> Result<()> {
    load.cluster.kill_all(ids)?;
    ids.iter().try_for_each(|id| load.cluster.start(*id))
}

fn kill_broker(load: &mut VerifiedLoad, id: NodeId) -> Result<String> {
    let timing = load.inject(|load| {
        load.cluster.kill(id)?;
        load.wait_for_acks(4_000)?;
        load.cluster.start(id)
    })?;
    ensure_gap(timing.gap, BROKER_GAP_MAX)?;
    summarize(load, timing)
}

fn kill_active(load: &mut VerifiedLoad) -> Result<String> {
    let id = active(&load.cluster)?;
    let mut commit = None;
    let timing = load.inject(|load| {
        let since = Instant::now();
        load.cluster.kill(id)?;
        commit = Some(load.time_to_next_commit(since)?);
        load.wait_for_acks(2_000)?;
        load.cluster.start(id)
    })?;
    judge_takeover(load, timing, commit, COMMIT_AFTER_KILL_MAX)
}

fn terminate_active(load: &mut VerifiedLoad) -> Result<String> {
    let id = active(&load.cluster)?;
    let mut commit = None;
    let timing = load.inject(|load| {
        let since = Instant::now();
        load.cluster.send_sigterm(id)?;
        commit = Some(load.time_to_next_commit(since)?);
        load.cluster.wait_for_exit(id)?;
        load.cluster.start(id)
    })?;
    judge_takeover(load, timing, commit, COMMIT_AFTER_TERM_MAX)
}

/// Partitions the active controller from the others, then heals the partition.
fn isolate_active() -> Result<String> {
    let cluster = Cluster::builder()
        .controllers(3)
        .brokers(3)
        .partitionable()
        .start()?;
    let mut load = VerifiedLoad::start(cluster, BASELINE_DURATION)?;
    let old = active(&load.cluster)?;
    let mut commit = None;
    let timing = load.inject(|load| {
        let others = load.cluster.controllers();
        let since = Instant::now();
        load.cluster.isolate(old, &others);
        commit = Some(load.time_to_next_commit(since)?);
        load.wait_for_acks(4_000)?;
        load.cluster.heal(old, &others);
        let cluster = &load.cluster;
        wait::until("the healed one agrees", Duration::from_secs(20), || {
            faults::wait_for_convergence(cluster, Duration::ZERO)
        })
    })?;
    ensure_controller_gap(&load, timing)?;
    let summary = summarize(&load, timing)?;
    let verdict = load.finish()?;
    ensure!(verdict.is_valid(), "{verdict}");
    let commit = commit.context("a commit")?;
    Ok(format!(
        "commit after {} ms; {summary}; {verdict}",
        commit.as_millis()
    ))
}

/// Checks the time until the next commit, and the gap in the writes, after the active controller has gone.
fn judge_takeover(
    load: &mut VerifiedLoad,
    timing: FaultTiming,
    commit: Option<Duration>,
    max: Duration,
) -> Result<String> {
    let commit = commit.context("a commit")?;
    ensure!(
        commit <= max,
        "the next commit came after {} ms",
        commit.as_millis()
    );
    ensure_controller_gap(load, timing)?;
    Ok(format!(
        "commit after {} ms; {}",
        commit.as_millis(),
        summarize(load, timing)?
    ))
}
