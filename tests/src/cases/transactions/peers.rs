//! Brokers call each other to add partitions and to write markers: BC-135, and behind TLS and logins.

use anyhow::{Context, Result, ensure};
use wire::ErrorCode;

use super::{LIMIT, STATES, TOPIC, brokers, expect, expect_read, one_each, partition_of};
use crate::ask;
use crate::cluster::narrow::Narrow;
use crate::cluster::{Builder, Cluster, NodeId};
use crate::load::transactional::{Producer, Protocol, coordinator};
use crate::raw::transactions::End;

const ADD_PARTITIONS_TO_TXN: i16 = 24;
/// The last version of it that is for clients, and the last that old brokers know.
const OLD: i16 = 3;

/// Two brokers, of which each coordinates some ids alone.
fn apart() -> Builder {
    brokers(2)
        .set("transaction.state.log.num.partitions", 4)
        .set("transaction.state.log.replication.factor", 1)
}

/// A transactional id of this coordinator.
fn name_at(bootstrap: &str, id: NodeId, prefix: &str) -> Result<String> {
    for name in (0..16).map(|number| format!("{prefix}-{number}")) {
        if coordinator(bootstrap, &name)?.0 == id {
            return Ok(name);
        }
    }
    None.with_context(|| format!("broker {id} coordinates nothing"))
}

/// Commits and aborts a record at each broker, with each of them as the coordinator. Gives how many were committed.
fn across(cluster: &Cluster, protocol: Protocol) -> Result<usize> {
    let (bootstrap, both) = (cluster.bootstrap(), cluster.brokers());
    for id in &both {
        let mut producer = Producer::start(&bootstrap, &name_at(&bootstrap, *id, "writer")?, protocol)?;
        for (value, end) in [("committed", End::Commit), ("aborted", End::Abort)] {
            both.iter()
                .try_for_each(|leader| producer.write((TOPIC, partition_of(*leader)), &[value]))?;
            producer.complete(end)?;
        }
    }
    Ok(both.len() * both.len())
}

/// What the other broker says to a batch that its coordinator knows nothing of.
fn stray(cluster: &Cluster, id: NodeId, step: usize) -> Result<ErrorCode> {
    let bootstrap = cluster.bootstrap();
    let name = name_at(&bootstrap, id, &format!("stray-{step}"))?;
    Producer::start(&bootstrap, &name, Protocol::First)?.send(("strays", 1 - partition_of(id)), &["stray"])
}

/// BC-135: brokers become old one after the other, and new again. A leader has a new coordinator verify, and sends an old one nothing
/// that it does not know.
pub fn old_coordinators_are_not_asked() -> Result<String> {
    let mut cluster = apart().prepare()?;
    let mut fronts = Vec::new();
    for id in cluster.brokers() {
        let front = Narrow::before(cluster.address(id)?, ADD_PARTITIONS_TO_TXN)?;
        cluster.configure(
            id,
            &[("advertised.listeners", &format!("PLAINTEXT://{}", front.address))],
        )?;
        fronts.push((id, front, i16::MAX));
    }
    cluster.start_all()?;
    one_each(&cluster, TOPIC)?;
    one_each(&cluster, "strays")?;
    let mut committed = across(&cluster, Protocol::First)?;
    for (step, (at, version)) in [(0, OLD), (1, OLD), (0, i16::MAX), (1, i16::MAX)]
        .into_iter()
        .enumerate()
    {
        let (id, front, serves) = &mut fronts[at];
        cluster.term(*id)?;
        front.serve_up_to(version);
        front.take_seen();
        *serves = version;
        cluster.start_all()?;
        ask::everything_in_sync(&cluster.bootstrap(), STATES, LIMIT)?;
        committed += across(&cluster, Protocol::First)?;
        for (id, front, serves) in &fronts {
            let is_old = *serves == OLD;
            let wanted = if is_old {
                ErrorCode::NONE
            } else {
                ErrorCode::TRANSACTION_ABORTABLE
            };
            expect(
                &format!("step {step}, a stray of coordinator {id}"),
                stray(&cluster, *id, step)?,
                &[wanted],
            )?;
            let seen = front.take_seen();
            let was_asked = seen.iter().any(|version| OLD < *version);
            ensure!(
                was_asked != is_old,
                "step {step}: broker {id} serves up to v{serves} and got {seen:?}"
            );
        }
    }
    expect_read(&cluster.bootstrap(), 2, &vec!["committed"; committed])?;
    Ok(format!(
        "{committed} records committed through a roll down and up; only new coordinators verify"
    ))
}

/// Brokers that log in at each other by TLS, and alone have rights in the cluster, add partitions and write markers.
pub fn behind_tls_and_logins() -> Result<String> {
    let users = "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"broker\" \
                 password=\"among-us\" user_broker=\"among-us\";";
    let cluster = apart()
        .protected()
        .set(
            "listener.security.protocol.map",
            "CONTROLLER:SSL,PLAINTEXT:PLAINTEXT,SSL:SASL_SSL",
        )
        .set("listener.name.controller.ssl.client.auth", "required")
        .set("sasl.enabled.mechanisms", "PLAIN")
        .set("sasl.mechanism.inter.broker.protocol", "PLAIN")
        .set("listener.name.ssl.plain.sasl.jaas.config", users)
        .set("authorizer.class.name", super::rights::AUTHORIZER)
        .set("allow.everyone.if.no.acl.found", true)
        .set("super.users", "User:broker;User:CN=node")
        .start()?;
    one_each(&cluster, TOPIC)?;
    super::rights::close_the_cluster(&cluster)?;
    let committed = across(&cluster, Protocol::First)? + across(&cluster, Protocol::Second)?;
    expect_read(&cluster.bootstrap(), 2, &vec!["committed"; committed])?;
    Ok(format!(
        "{committed} records committed, as many aborted; both versions"
    ))
}
