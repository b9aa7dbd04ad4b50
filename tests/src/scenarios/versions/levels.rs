//! Rolling upgrade, rollback and feature finalization, and the conditions that block each.

use std::path::Path;

use anyhow::{Context, Result, ensure};

use super::{Cli, TIMEOUT};
use crate::client_config::ConnectionConfig;
use crate::cluster::{Cluster, NodeId, broker, controller};
use crate::load::under_load;
use crate::raw::Connection;
use crate::{queries, wait};

/// The feature levels of a cluster on the first release.
pub const FIRST_RELEASE_LEVELS: &str = "transaction.version=0,millrace.version=0";
const TOPIC: &str = "drill";
const WHAT_IF: &str = "features upgrade --what-if";

/// Sets or removes a quota, which the first release cannot read. Returns the error code.
fn quota(cluster: &Cluster, remove: bool) -> Result<i16> {
    use wire::messages::alter_client_quotas::{EntityData, OpData, RequestEntryData};
    let entry = RequestEntryData {
        entity: vec![EntityData {
            entity_type: "user".to_owned(),
            entity_name: Some("alice".to_owned()),
        }],
        ops: vec![OpData {
            key: "producer_byte_rate".to_owned(),
            value: 1024.0,
            remove,
        }],
    };
    let request = wire::messages::AlterClientQuotasRequest {
        entries: vec![entry],
        validate_only: false,
    };
    let response = Connection::open(&cluster.address(broker(1))?)?.call(1, &request)?;
    Ok(response.entries.first().context("no answer")?.error_code.0)
}

/// A feature level is dry-run, finalized, used and downgraded. A controller with an unknown release blocks the upgrade.
pub fn upgrade_and_downgrade() -> Result<String> {
    let builder = Cluster::builder()
        .controllers(3)
        .set("initial.feature.levels", FIRST_RELEASE_LEVELS);
    let mut cluster = builder.start()?;
    let cli = Cli::for_cluster(&cluster)?;
    let level = || Ok(cli.json("metadata show /features")?["/features/millrace.version"].clone());
    ensure!(quota(&cluster, false)? == 35, "a quota was taken below its level");

    cli.wait_for_output("features upgrade --dry-run", "would go")?;
    cluster.kill(controller(3))?;
    cli.wait_for_output(WHAT_IF, "can be undone with")?;
    // After this restart no controller knows which release it runs.
    cluster.kill_all(&[controller(1), controller(2)])?;
    cluster.start(controller(1))?;
    cluster.start(controller(2))?;
    crate::quorum::active(&cluster)?;
    cli.expect_exit(WHAT_IF, 3, &["blocked: controller 103 does not respond"])?;
    cli.expect_exit("features upgrade", 1, &["controller 103 does not respond"])?;
    cluster.start(controller(3))?;
    cli.wait_for_output(
        WHAT_IF,
        "can be undone with `millrace features downgrade --feature millrace.version=0`",
    )?;
    cli.wait_for_output(
        "features upgrade --dry-run",
        "millrace.version would go from 0 to 7",
    )?;
    ensure!(level()?.is_null(), "a trial changed the level");

    cli.expect_exit(
        "features upgrade --feature millrace.version=2",
        0,
        &["went from 0 to 2"],
    )?;
    wait::until_equal("the level", TIMEOUT, "2".into(), level)?;
    ensure!(quota(&cluster, false)? == 0, "a quota was refused at its level");
    let down = "features downgrade --feature millrace.version=0";
    cli.expect_exit(down, 1, &["the downgrade would delete client quotas (1)"])?;
    cli.expect_exit(&format!("{down} --unsafe"), 0, &["went from 2 to 0"])?;
    cli.expect_exit("metadata blame /quotas", 0, &["alice", "(removed)"])?;
    cli.expect_exit(
        "features downgrade --feature metadata.version=4.2 --unsafe",
        1,
        &["a downgrade below that level is not possible"],
    )?;
    Ok("blocked, tried, finalised, used, and lowered only by force".to_owned())
}

/// Restarts nodes one by one on this release, or on the one in `older`.
fn roll(cluster: &mut Cluster, ids: &[NodeId], older: Option<&Path>) -> Result<()> {
    for id in ids {
        cluster.terminate(*id)?;
        match older {
            Some(dir) => cluster.roll_back(*id, dir)?,
            None => cluster.upgrade(*id)?,
        }
        cluster.start_all()?;
        crate::scenarios::quorum::wait_for_convergence(cluster, TIMEOUT)?;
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
            "a quota was refused"
        );
        cli.run("features downgrade --feature millrace.version=0")?;
        roll(&mut cluster, &back, Some(older))?;
        roll(&mut cluster, &all, None)?;

        output.push(cli.run(WHAT_IF)?);
        output.push(cli.run("features upgrade")?);
        ensure!(
            quota(&cluster, false)? == 0,
            "a quota was refused after it was finalised"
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
