//! Requests that must not wait for a broker that is unresponsive, or for a write that cannot be committed.
#![cfg(feature = "ci")]

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::cluster::{Cluster, NodeId, broker};
use harness::load::transactional::{TxnProducer, TxnVersion, coordinator, group_coordinator, stable_offset};
use harness::orders::{ORDERS, TOPIC, TXN_STATE_TOPIC, brokers, expect, start_with_topic};
use harness::raw::transactions::TxnResult;
use harness::raw::{Connection, NewTopic, code};
use harness::{TIMEOUT, queries, wait};
use wire::ErrorCode;

#[cfg(feature = "librdkafka")]
use super::fixture::expect_read;

/// Below the minimum ISR, with one commit in the log, every later request of any group gets a response.
#[test]
fn groups_get_responses_behind_a_stalled_commit() -> Result<()> {
    let builder = brokers(2)
        .set("min.insync.replicas", 2)
        .set("offsets.commit.timeout.ms", 300);
    let (mut cluster, bootstrap) = start_with_topic(builder)?;
    let (id, address) = wait::until("a coordinator", TIMEOUT, || {
        queries::coordinator(&bootstrap, "idle")
    })?;
    let mut connection = Connection::open(&address)?;
    connection.set_timeout(Duration::from_secs(30))?;
    wait::until_equal("the first commit", TIMEOUT, vec![code::NONE], || {
        connection.commit("idle", TOPIC, &[(0, 4)])
    })?;
    let follower = broker(3 - id.cast_unsigned());

    cluster.kill(follower)?;
    for group in ["stalled", "later", "stalled"] {
        let codes = connection.commit(group, TOPIC, &[(0, 9)])?;
        ensure!(
            codes == [ErrorCode::COORDINATOR_NOT_AVAILABLE.0],
            "{group}: {codes:?}"
        );
        wait::until_equal("one broker", TIMEOUT, vec![id], || queries::brokers(&address))?;
    }

    ensure!(
        stable_offset(&address, "idle", ORDERS)? == 4,
        "the offset is lost"
    );
    cluster.start_all()?;
    wait::until_equal("a commit", TIMEOUT, vec![code::NONE], || {
        group_coordinator(&address, "later")?.commit("later", TOPIC, &[(0, 9)])
    })?;
    Ok(())
}

const DEFER_MAX: &str = "add.partitions.to.txn.retry.backoff.max.ms";

/// Starts three brokers. Returns the coordinator of the transactional ID `payer`, and the two other brokers.
fn start_three() -> Result<(Cluster, NodeId, [NodeId; 2])> {
    // This setting extends the timeout of a verification beyond that of the test.
    let cluster = brokers(3).set(DEFER_MAX, 3_600_000).start()?;
    let (home, _) = coordinator(&cluster.bootstrap(), "payer")?;
    queries::wait_for_full_isr(&cluster.bootstrap(), TXN_STATE_TOPIC, TIMEOUT)?;
    let others: Vec<NodeId> = cluster.brokers().into_iter().filter(|id| *id != home).collect();
    Ok((
        cluster,
        home,
        others.try_into().ok().context("two other brokers")?,
    ))
}

fn create_topic_on(cluster: &Cluster, replicas: [NodeId; 2]) -> Result<()> {
    let topic = NewTopic::new(TOPIC, 1, 2).assigned(&[(0, &replicas.map(|id| id.0.cast_signed()))]);
    queries::create_topic(&cluster.bootstrap(), topic)
}

/// A marker that waits at an unresponsive leader goes to its successor.
#[test]
#[cfg(feature = "librdkafka")]
fn a_marker_follows_a_new_leader() -> Result<()> {
    let (mut cluster, home, [silent, successor]) = start_three()?;
    create_topic_on(&cluster, [silent, successor])?;
    let bootstrap = cluster.address(home)?;
    let mut producer = TxnProducer::start(&bootstrap, "payer", TxnVersion::Second)?;
    producer.write(ORDERS, &["paid"])?;

    cluster.pause(silent)?;
    producer.end(TxnResult::Commit)?;

    producer.wait_for_state("CompleteCommit")?;
    expect_read(&bootstrap, 1, &["paid"])?;
    cluster.kill(silent)?;
    Ok(())
}

/// A verification that waits at an unresponsive coordinator ends when that coordinator is replaced.
#[test]
#[cfg(feature = "librdkafka")]
fn a_verification_ends_with_its_coordinator() -> Result<()> {
    let (mut cluster, home, others) = start_three()?;
    create_topic_on(&cluster, others)?;
    let bootstrap = cluster.address(others[0])?;
    let mut producer = TxnProducer::start(&bootstrap, "payer", TxnVersion::Second)?;
    let mut leader = queries::leader(&bootstrap, TOPIC, 0)?;
    leader.set_timeout(TIMEOUT)?;

    cluster.pause(home)?;
    let code = leader.produce_txn(
        TxnVersion::Second.produce_version(),
        &producer.identity,
        ORDERS,
        (0, &["paid"]),
    )?;

    // The write succeeds if the coordinator was replaced before the request arrived.
    expect(
        "Produce",
        code,
        &[ErrorCode::NOT_ENOUGH_REPLICAS, ErrorCode::NONE],
    )?;
    cluster.kill(home)?;
    producer.write(ORDERS, &["paid"])?;
    producer.end(TxnResult::Commit)?;
    expect_read(&bootstrap, 1, &["paid"])?;
    Ok(())
}
