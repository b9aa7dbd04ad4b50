//! Rolling upgrade, rollback and feature finalization, and the conditions that block each.
#![cfg(all(feature = "ci", feature = "librdkafka"))]

use std::path::Path;

use anyhow::{Context, Result, ensure};
use harness::cli::Cli;
use harness::client_config::ConnectionConfig;
use harness::cluster::{Cluster, NodeId, broker};
use harness::tools::load::under_load;
use harness::{TIMEOUT, queries};

use super::feature_levels::{WHAT_IF, quota};
use crate::quorum::faults;

const TOPIC: &str = "drill";

/// Restarts nodes one by one on this release, or on the one in `older`.
fn roll(cluster: &mut Cluster, ids: &[NodeId], older: Option<&Path>) -> Result<()> {
    for id in ids {
        cluster.terminate(*id)?;
        match older {
            Some(dir) => cluster.roll_back(*id, dir)?,
            None => cluster.upgrade(*id)?,
        }
        cluster.start_all()?;
        faults::wait_for_convergence(cluster, TIMEOUT)?;
        queries::wait_for_full_isr(&cluster.bootstrap(), TOPIC, TIMEOUT)?;
    }
    Ok(())
}

/// Runs a full upgrade from the release in `older` to this one while a client produces.
pub fn drill(older: &Path) -> Result<String> {
    let builder = Cluster::builder()
        .controllers(3)
        .brokers(3)
        .set("min.insync.replicas", 2);
    let mut cluster = builder.binaries(older.to_owned()).start()?;
    let (cli, client_config) = (
        Cli::for_cluster(&cluster)?,
        ConnectionConfig::from(cluster.bootstrap().as_str()),
    );
    let all = [cluster.controllers(), cluster.brokers()].concat();
    let back: Vec<NodeId> = all.iter().rev().copied().collect();
    let kept = || cli.run(&format!("metadata show /topics/{TOPIC}/id"));
    let mut output = Vec::new();
    let verdict = under_load::run(&client_config, TOPIC, 6, || {
        let before = kept()?;
        roll(&mut cluster, &all[..5], None)?;
        output.push(cli.expect_exit(
            WHAT_IF,
            3,
            &["blocked: broker 3 does not support millrace.version"],
        )?);
        roll(&mut cluster, &all[5..], None)?;
        cli.run(&format!("config set topic:{TOPIC} retention.ms=123456789"))?;
        ensure!(
            quota(&cluster, false)? == 35,
            "a quota was taken before it was finalised"
        );
        roll(&mut cluster, &back, Some(older))?;
        roll(&mut cluster, &all, None)?;

        // Rollback is still possible after the level was finalized and used.
        cli.run("features upgrade --feature millrace.version=2")?;
        ensure!(
            quota(&cluster, false)? == 0 && quota(&cluster, true)? == 0,
            "a quota was rejected"
        );
        cli.run("features downgrade --feature millrace.version=0")?;
        roll(&mut cluster, &back, Some(older))?;
        roll(&mut cluster, &all, None)?;

        output.push(cli.run(WHAT_IF)?);
        output.push(cli.run("features upgrade")?);
        ensure!(
            quota(&cluster, false)? == 0,
            "a quota was rejected after it was finalised"
        );
        output.push(cli.expect_exit(
            "features downgrade --feature millrace.version=0",
            1,
            &["client quotas (1)"],
        )?);
        output.push(older_broker_is_rejected(&mut cluster, older)?);
        ensure!(kept()? == before, "the topic is another one");
        cli.expect_exit(&format!("config get topic:{TOPIC}"), 0, &["123456789"])
            .map(drop)
    })?;
    Ok(format!("30 restarts: {verdict}\n{}", output.concat()))
}

/// BC-132: the older broker exits and names the feature, or reports that it is too old if it reads a newer record
/// first.
fn older_broker_is_rejected(cluster: &mut Cluster, older: &Path) -> Result<String> {
    let id = broker(3);
    cluster.expect_in_logs("version");
    cluster.terminate(id)?;
    let known = cluster.log(id)?.len();
    cluster.roll_back(id, older)?;
    cluster.start(id)?;
    let status = cluster.wait_for_exit(id)?;
    let log = cluster.log(id)?;
    let reason = log[known..]
        .lines()
        .rfind(|line| line.contains(".version") || line.contains("older than the cluster"));
    let reason = reason.with_context(|| format!("no reason is given in {}", &log[known..]))?;
    ensure!(!status.success(), "it ended as if all were well");
    cluster.upgrade(id)?;
    cluster.start_all()?;
    Ok(format!("an older broker, {status}: {reason}"))
}
