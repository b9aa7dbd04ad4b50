//! `millrace drill` on real nodes, and the controller's handling of failed and partitioned hosts.
#![cfg(feature = "ci")]

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::cli::Cli;
use harness::cluster::{Cluster, ClusterBuilder, broker};
use harness::drill_output::TIMEOUT;
use harness::hooks::{partition_hook, run_with_hook, signal_hook};
use harness::local_cluster::LocalCluster;
use harness::{quorum, wait};
use serde_json::Value;

/// Long enough that no broker in these tests is fenced by session expiry.
const SESSION_TIMEOUT: (&str, &str) = ("broker.session.timeout.ms", "600000");
/// Light enough for a machine that runs other tests.
const LIGHT_LOAD: &str = "--partitions 3 --throughput 150 --limit 60";

fn long_sessions() -> ClusterBuilder {
    Cluster::builder()
        .controllers(3)
        .brokers(3)
        .set(SESSION_TIMEOUT.0, SESSION_TIMEOUT.1)
}

/// Returns the number of brokers that the controllers fenced on this evidence.
fn fenced_count(cluster: &Cluster, evidence: &str) -> Result<f64> {
    let series = format!("millrace_controller_brokers_given_up_total{{evidence=\"{evidence}\"}}");
    let count_on = |id| cluster.metric(id, &series);
    cluster.controllers().into_iter().map(count_on).sum()
}

fn has_every_phase(report: &Value) -> Result<()> {
    for step in report["steps"].as_array().into_iter().flatten() {
        let at = ["noticed", "elected", "committed", "known"].map(|phase| step["phases_ms"][phase].as_u64());
        ensure!(at[0].is_some() && at.is_sorted(), "{step:#}");
    }
    Ok(())
}

/// Runs the node-loss drill twice, the second time against an unreachable baseline. Stopping `up` must also stop the
/// nodes that the drill restarted.
#[test]
fn node_loss_drill_runs_on_millrace_up_and_compares_with_a_baseline() -> Result<()> {
    let up = LocalCluster::start(&format!(
        "--secure --set {}={}",
        SESSION_TIMEOUT.0, SESSION_TIMEOUT.1
    ))?;
    let mut report = up
        .run(&format!("drill node-loss {LIGHT_LOAD} --json --html page.html"))?
        .passed()?;
    has_every_phase(&report)?;
    let events = report["steps"][0]["events"].to_string();
    ensure!(
        events.contains("is active") && events.contains("report that its port is closed"),
        "{events}"
    );
    ensure!(
        std::fs::read_to_string(up.dir().join("page.html"))?.contains("<circle"),
        "a page without points"
    );
    report["summary"]["gap"]["median_ms"] = 100.into();
    std::fs::write(up.dir().join("before.json"), report.to_string())?;
    let again = up.run(&format!("drill node-loss {LIGHT_LOAD} --baseline before.json"))?;
    again.expect_exit(1, "regression: the median of \"longest gap\"")?;
    ensure!(
        again.stdout.contains("all are present exactly once and in order"),
        "{again:#?}"
    );
    up.stop()?;
    Ok(())
}

/// The drill refuses to run when it would cause harm, and restores all nodes when it stops at its `--limit`.
#[test]
fn drill_checks_preconditions_and_stops_at_its_limit() -> Result<()> {
    let mut cluster = long_sessions().start()?;
    let cli = Cli::for_cluster(&cluster)?;
    cli.expect_exit(
        "drill broker-kill",
        2,
        &["does not belong to a `millrace up`", "--hook"],
    )?;
    cli.run("topic create single --partitions 3 --replication-factor 1")?;
    let untouched = |_: &mut Cluster, action: &str, _| anyhow::bail!("{action} was requested");
    run_with_hook(&mut cluster, "broker-kill", untouched)?
        .expect_exit(1, "single would reject writes while a broker is down")?;
    cluster.terminate(broker(3))?;
    run_with_hook(&mut cluster, "controller-kill", untouched)?.expect_exit(1, "not healthy")?;
    cluster.start_all()?;
    let stopped = run_with_hook(
        &mut cluster,
        "silence --only broker --partitions 3 --limit 2 --allow-unavailable",
        signal_hook,
    )?;
    stopped.expect_exit(1, "no acknowledgement within the --limit of 2 s")?;
    ensure!(stopped.stdout.contains("all are present"), "{stopped:#?}");
    cli.run("status --check")?;
    let topics = cli.run("topic list")?;
    ensure!(!topics.contains("drill"), "{topics}");
    Ok(())
}

/// A host that is isolated together with the active controller is fenced on the other brokers' reports. Also times a
/// controller kill and a rolling restart.
#[test]
fn drill_hooks_partition_a_host_kill_a_controller_and_restart_all_nodes() -> Result<()> {
    let mut cluster = long_sessions().partitionable().start()?;
    has_every_phase(
        &run_with_hook(
            &mut cluster,
            &format!("silence {LIGHT_LOAD} --json"),
            partition_hook,
        )?
        .passed()?,
    )?;
    ensure!(fenced_count(&cluster, "silence")? >= 1.0, "not counted");
    let logs = cluster
        .controllers()
        .into_iter()
        .map(|id| cluster.log(id))
        .collect::<Result<String>>()?;
    let line = logs
        .lines()
        .find(|line| line.contains("has fenced a broker") && line.contains("no response to brokers"));
    line.context("no log names the evidence")?;
    has_every_phase(
        &run_with_hook(
            &mut cluster,
            &format!("controller-kill {LIGHT_LOAD} --json"),
            signal_hook,
        )?
        .passed()?,
    )?;
    let rolled = run_with_hook(&mut cluster, &format!("roll {LIGHT_LOAD} --json"), signal_hook)?.passed()?;
    ensure!(rolled["steps"].as_array().map(Vec::len) == Some(6), "{rolled:#}");
    Ok(())
}

/// Checks that the drill can fail: the hook restarts the brokers with empty disks.
#[test]
fn a_drill_finds_records_that_are_lost() -> Result<()> {
    let mut cluster = long_sessions()
        .controllers(1)
        .set("unclean.leader.election.enable", true)
        .start()?;
    let empty_disks = |cluster: &mut Cluster, action: &str, id| {
        if action != "start" {
            return signal_hook(cluster, action, id);
        }
        let others: Vec<_> = cluster
            .brokers()
            .into_iter()
            .filter(|other| *other != id)
            .collect();
        for other in others {
            cluster.terminate(other)?;
        }
        cluster
            .brokers()
            .into_iter()
            .try_for_each(|id| cluster.wipe(id))?;
        cluster.start_all()
    };
    let output = run_with_hook(&mut cluster, &format!("broker-term {LIGHT_LOAD}"), empty_disks)?;
    output.expect_exit(1, "are LOST")?;
    output.expect_exit(1, "is kept")?;
    Ok(())
}

/// A broker is not fenced while one peer can still reach it, even if the other peer and the controller cannot for much
/// longer than the detection time.
#[test]
fn partial_network_partition_fences_no_broker() -> Result<()> {
    let cluster = long_sessions()
        .production_timers()
        .controllers(1)
        .partitionable()
        .start()?;
    let active = quorum::active(&cluster)?;
    let suspected = || Ok(quorum::status(&cluster.address(active)?)?.doubted.contains(&1));
    // A peer that never responded is not reported, so the first partition may be too early. The controller's link stays up until broker 2
    // has reported, because a broken link would be a doubt of its own.
    wait::until("broker 1 is doubted", TIMEOUT, || {
        cluster.heal(broker(1), &[broker(2)]);
        wait::sleep(Duration::from_secs(3));
        cluster.partition(broker(1), broker(2));
        wait::until_equal("it is", Duration::from_secs(5), true, suspected)
    })?;
    cluster.partition(broker(1), active);
    wait::sleep(Duration::from_secs(6));
    let log = cluster.log(active)?;
    ensure!(!log.contains("has fenced a broker"), "{log}");
    cluster.partition(broker(1), broker(3));
    wait::until_equal("it is fenced when the last link fails", TIMEOUT, 1.0, || {
        fenced_count(&cluster, "silence")
    })?;
    Ok(())
}
