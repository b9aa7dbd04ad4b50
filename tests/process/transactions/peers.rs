//! Inter-broker requests that add partitions and write markers: BC-135, and with TLS and SASL.
#![cfg(all(feature = "ci", feature = "librdkafka"))]

use anyhow::{Context, Result, ensure};
use harness::cluster::version_proxy::VersionProxy;
use harness::cluster::{Cluster, ClusterBuilder, NodeId};
use harness::load::transactional::{TxnProducer, TxnVersion, coordinator};
use harness::orders::{TOPIC, TXN_STATE_TOPIC, brokers, create_partition_per_broker, expect};
use harness::raw::Connection;
use harness::raw::transactions::{TxnIdentity, TxnResult};
use harness::{TIMEOUT, queries, wait};
use wire::ErrorCode;

use super::fixture::{expect_read, partition_of};
use crate::acls::transactions::{ALL, CLUSTER, DENY, create_acls, verify};

/// Denies the anonymous user all operations on the cluster resource.
pub fn deny_cluster_operations(cluster: &Cluster) -> Result<()> {
    create_acls(
        &mut Connection::open(&cluster.address(cluster.brokers()[0])?)?,
        &[(CLUSTER, ALL, DENY)],
    )?;
    cluster.brokers().into_iter().try_for_each(|id| {
        let connection = &mut Connection::open(&cluster.address(id)?)?;
        wait::until_equal(
            "a client that verifies",
            TIMEOUT,
            ErrorCode::CLUSTER_AUTHORIZATION_FAILED,
            || verify(connection, &TxnIdentity::named("any")),
        )
    })
}

const ADD_PARTITIONS_TO_TXN: i16 = 24;
/// The last AddPartitionsToTxn version for clients, and the last that old brokers support.
const OLD: i16 = 3;

/// Returns a builder for two brokers that each coordinate some ids, without replication.
fn separate_coordinators() -> ClusterBuilder {
    brokers(2)
        .set("transaction.state.log.num.partitions", 4)
        .set("transaction.state.log.replication.factor", 1)
}

/// Finds a transactional id that broker `id` coordinates.
fn txn_id_on(bootstrap: &str, id: NodeId, prefix: &str) -> Result<String> {
    for name in (0..16).map(|number| format!("{prefix}-{number}")) {
        if coordinator(bootstrap, &name)?.0 == id {
            return Ok(name);
        }
    }
    None.with_context(|| format!("broker {id} coordinates nothing"))
}

/// Commits and aborts a record on each broker, with each broker as the coordinator. Returns the number committed.
fn write_across_brokers(cluster: &Cluster, txn_version: TxnVersion) -> Result<usize> {
    let (bootstrap, both) = (cluster.bootstrap(), cluster.brokers());
    for id in &both {
        let mut producer =
            TxnProducer::start(&bootstrap, &txn_id_on(&bootstrap, *id, "writer")?, txn_version)?;
        for (value, end) in [("committed", TxnResult::Commit), ("aborted", TxnResult::Abort)] {
            both.iter()
                .try_for_each(|leader| producer.write((TOPIC, partition_of(*leader)), &[value]))?;
            producer.complete(end)?;
        }
    }
    Ok(both.len() * both.len())
}

/// Sends the other broker a batch that was never added at coordinator `id`, and returns the error code.
fn send_unregistered(cluster: &Cluster, id: NodeId, step: usize) -> Result<ErrorCode> {
    let bootstrap = cluster.bootstrap();
    let name = txn_id_on(&bootstrap, id, &format!("stray-{step}"))?;
    TxnProducer::start(&bootstrap, &name, TxnVersion::First)?
        .send(("strays", 1 - partition_of(id)), &["stray"])
}

/// BC-135: brokers are downgraded one by one, then upgraded. A leader verifies with a new coordinator, and never sends
/// an old one a version that it does not support.
pub fn old_coordinators_skip_verification() -> Result<String> {
    let mut cluster = separate_coordinators().prepare()?;
    let mut proxies = Vec::new();
    for id in cluster.brokers() {
        let proxy = VersionProxy::start(cluster.address(id)?, ADD_PARTITIONS_TO_TXN)?;
        cluster.configure(
            id,
            &[("advertised.listeners", &format!("PLAINTEXT://{}", proxy.address))],
        )?;
        proxies.push((id, proxy, i16::MAX));
    }
    cluster.start_all()?;
    create_partition_per_broker(&cluster, TOPIC)?;
    create_partition_per_broker(&cluster, "strays")?;
    let mut committed = write_across_brokers(&cluster, TxnVersion::First)?;
    for (step, (at, version)) in [(0, OLD), (1, OLD), (0, i16::MAX), (1, i16::MAX)]
        .into_iter()
        .enumerate()
    {
        let (id, proxy, serves) = &mut proxies[at];
        cluster.terminate(*id)?;
        proxy.set_max_version(version);
        proxy.take_seen_versions();
        *serves = version;
        cluster.start_all()?;
        queries::wait_for_full_isr(&cluster.bootstrap(), TXN_STATE_TOPIC, TIMEOUT)?;
        committed += write_across_brokers(&cluster, TxnVersion::First)?;
        for (id, proxy, serves) in &proxies {
            let is_old = *serves == OLD;
            let expected = if is_old {
                ErrorCode::NONE
            } else {
                ErrorCode::TRANSACTION_ABORTABLE
            };
            expect(
                &format!("step {step}, a stray of coordinator {id}"),
                send_unregistered(&cluster, *id, step)?,
                &[expected],
            )?;
            let seen = proxy.take_seen_versions();
            let was_queried = seen.iter().any(|version| *version > OLD);
            ensure!(
                was_queried != is_old,
                "step {step}: broker {id} serves up to v{serves} and got {seen:?}"
            );
        }
    }
    expect_read(&cluster.bootstrap(), 2, &vec!["committed"; committed])?;
    Ok(format!(
        "{committed} records committed through a roll down and up; only new coordinators verify"
    ))
}

/// Brokers that authenticate to each other over TLS, and are the only principals with cluster ACLs, add partitions and
/// write markers.
#[test]
fn brokers_add_partitions_and_write_markers_over_tls_and_sasl() -> Result<()> {
    let users = "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"broker\" \
                 password=\"among-us\" user_broker=\"among-us\";";
    let cluster = separate_coordinators()
        .tls()
        .set(
            "listener.security.protocol.map",
            "CONTROLLER:SSL,PLAINTEXT:PLAINTEXT,SSL:SASL_SSL",
        )
        .set("listener.name.controller.ssl.client.auth", "required")
        .set("sasl.enabled.mechanisms", "PLAIN")
        .set("sasl.mechanism.inter.broker.protocol", "PLAIN")
        .set("listener.name.ssl.plain.sasl.jaas.config", users)
        .authorizer()
        .set("allow.everyone.if.no.acl.found", true)
        .set("super.users", "User:broker;User:CN=node")
        .start()?;
    create_partition_per_broker(&cluster, TOPIC)?;
    deny_cluster_operations(&cluster)?;
    let committed = write_across_brokers(&cluster, TxnVersion::First)?
        + write_across_brokers(&cluster, TxnVersion::Second)?;
    expect_read(&cluster.bootstrap(), 2, &vec!["committed"; committed])?;
    Ok(())
}

#[test]
fn bc_135_old_coordinators_are_not_asked_to_verify() {
    old_coordinators_skip_verification().unwrap();
}
