//! A release is rolled, rolled back and finalised; and what stands in the way of each.

use std::path::Path;

use anyhow::{Context, Result, ensure};

use super::{Operator, WITHIN};
use crate::access::Access;
use crate::cluster::{Cluster, NodeId, broker, controller};
use crate::load::trial;
use crate::raw::Connection;
use crate::{ask, wait};

/// What a cluster of the first release stands at.
pub const AS_THE_FIRST: &str = "transaction.version=0,millrace.version=0";
const TOPIC: &str = "drill";
const WHAT_IF: &str = "features upgrade --what-if";

/// Sets a quota, which the first release cannot read, or removes it: the error code.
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
    let answer = Connection::open(&cluster.address(broker(1))?)?.call(1, &request)?;
    Ok(answer.entries.first().context("no answer")?.error_code.0)
}

/// A level is tried, finalised, used, and lowered again; a controller whose release nobody knows is in the way.
pub fn finalised_and_lowered() -> Result<String> {
    let builder = Cluster::builder()
        .controllers(3)
        .set("initial.feature.levels", AS_THE_FIRST);
    let mut cluster = builder.start()?;
    let operator = Operator::of(&cluster)?;
    let level = || Ok(operator.json("metadata show /features")?["/features/millrace.version"].clone());
    ensure!(quota(&cluster, false)? == 35, "a quota was taken below its level");

    operator.awaits("features upgrade --dry-run", "would go")?;
    cluster.kill(controller(3))?;
    operator.awaits(WHAT_IF, "undone by")?;
    // Now nobody remembers what it runs.
    cluster.kill_all(&[controller(1), controller(2)])?;
    cluster.start(controller(1))?;
    cluster.start(controller(2))?;
    crate::quorum::active(&cluster)?;
    operator.hears(WHAT_IF, 3, &["blocked: controller 103 does not answer"])?;
    operator.hears("features upgrade", 1, &["controller 103 does not answer"])?;
    cluster.start(controller(3))?;
    operator.awaits(
        WHAT_IF,
        "undone by `millrace features downgrade --feature millrace.version=0`",
    )?;
    operator.awaits(
        "features upgrade --dry-run",
        "millrace.version would go from 0 to 2",
    )?;
    ensure!(level()?.is_null(), "a trial changed the level");

    operator.hears(
        "features upgrade --feature millrace.version=2",
        0,
        &["went from 0 to 2"],
    )?;
    wait::until_equal("the level", WITHIN, "2".into(), level)?;
    ensure!(quota(&cluster, false)? == 0, "a quota was refused at its level");
    let down = "features downgrade --feature millrace.version=0";
    operator.hears(down, 1, &["lost would be: client quotas (1)"])?;
    operator.hears(&format!("{down} --unsafe"), 0, &["went from 2 to 0"])?;
    operator.hears("metadata blame /quotas", 0, &["alice", "(removed)"])?;
    operator.hears(
        "features downgrade --feature metadata.version=4.2 --unsafe",
        1,
        &["no downgrade crosses"],
    )?;
    Ok("blocked, tried, finalised, used, and lowered only by force".to_owned())
}

/// Restarts nodes one by one with this release, or with the one in `older`.
fn roll(cluster: &mut Cluster, ids: &[NodeId], older: Option<&Path>) -> Result<()> {
    for id in ids {
        cluster.term(*id)?;
        match older {
            Some(folder) => cluster.roll_back(*id, folder)?,
            None => cluster.upgrade(*id)?,
        }
        cluster.start_all()?;
        crate::cases::quorum::settled(cluster, WITHIN)?;
        ask::everything_in_sync(&cluster.bootstrap(), TOPIC, WITHIN)?;
    }
    Ok(())
}

/// The whole way from the release in `older` to this one, while a client writes.
pub fn drill(older: &Path) -> Result<String> {
    let builder = Cluster::builder()
        .controllers(3)
        .brokers(3)
        .set("min.insync.replicas", 2);
    let mut cluster = builder.binaries(older.to_owned()).start()?;
    let (operator, access) = (
        Operator::of(&cluster)?,
        Access::from(cluster.bootstrap().as_str()),
    );
    let all = [cluster.controllers(), cluster.brokers()].concat();
    let back: Vec<NodeId> = all.iter().rev().copied().collect();
    let kept = || operator.runs(&format!("metadata show /topics/{TOPIC}/id"));
    let mut told = Vec::new();
    let verdict = trial::during(&access, TOPIC, 6, || {
        let before = kept()?;
        roll(&mut cluster, &all[..5], None)?;
        told.push(operator.hears(WHAT_IF, 3, &["blocked: broker 3 does not know millrace.version"])?);
        roll(&mut cluster, &all[5..], None)?;
        operator.runs(&format!("config set topic:{TOPIC} retention.ms=123456789"))?;
        ensure!(
            quota(&cluster, false)? == 35,
            "a quota was taken before it was finalised"
        );
        roll(&mut cluster, &back, Some(older))?;
        roll(&mut cluster, &all, None)?;

        // Finalised and used, and still there is a way back.
        operator.runs("features upgrade --feature millrace.version=2")?;
        ensure!(
            quota(&cluster, false)? == 0 && quota(&cluster, true)? == 0,
            "a quota was refused"
        );
        operator.runs("features downgrade --feature millrace.version=0")?;
        roll(&mut cluster, &back, Some(older))?;
        roll(&mut cluster, &all, None)?;

        told.push(operator.runs(WHAT_IF)?);
        told.push(operator.runs("features upgrade")?);
        ensure!(
            quota(&cluster, false)? == 0,
            "a quota was refused after it was finalised"
        );
        told.push(operator.hears(
            "features downgrade --feature millrace.version=0",
            1,
            &["client quotas (1)"],
        )?);
        told.push(older_broker_is_told(&mut cluster, older)?);
        ensure!(kept()? == before, "the topic is another one");
        operator
            .hears(&format!("config get topic:{TOPIC}"), 0, &["123456789"])
            .map(drop)
    })?;
    Ok(format!("30 restarts: {verdict}\n{}", told.concat()))
}

/// BC-132: it ends, and names the feature, or says that it is too old if it meets a record first.
fn older_broker_is_told(cluster: &mut Cluster, older: &Path) -> Result<String> {
    let id = broker(3);
    cluster.expect_in_logs("version");
    cluster.term(id)?;
    let known = cluster.log(id)?.len();
    cluster.roll_back(id, older)?;
    cluster.start(id)?;
    let status = cluster.wait_for_end(id)?;
    let log = cluster.log(id)?;
    let why = log[known..]
        .lines()
        .rfind(|line| line.contains(".version") || line.contains("older than the cluster"));
    let why = why.with_context(|| format!("no reason is given in {}", &log[known..]))?;
    ensure!(!status.success(), "it ended as if all were well");
    cluster.upgrade(id)?;
    cluster.start_all()?;
    Ok(format!("an older broker, {status}: {why}"))
}
