//! Requests that must not wait for a broker that is unresponsive, or for a write that cannot be committed.

use anyhow::{Context, Result};
use tests::cluster::{Cluster, NodeId};
use tests::load::transactional::{TxnProducer, TxnVersion, coordinator};
use tests::queries;
use tests::raw::requests::NewTopic;
use tests::raw::transactions::TxnResult;
use tests::scenarios::transactions::{ORDERS, TIMEOUT, TOPIC, TXN_STATE_TOPIC, brokers, expect};
use wire::ErrorCode;

use super::expect_read;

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
pub fn marker_follows_a_new_leader() -> Result<String> {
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
    Ok("committed at the new leader".to_owned())
}

/// A verification that waits at an unresponsive coordinator ends when that coordinator is replaced.
pub fn verification_ends_with_its_coordinator() -> Result<String> {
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
    Ok(format!("{code}, and the retry succeeds"))
}
