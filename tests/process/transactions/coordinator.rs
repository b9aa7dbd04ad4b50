//! Transaction coordinator outages and mass expiry of transactional ids: BC-109, BC-110.
#![cfg(feature = "ci")]

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use harness::cluster::{Cluster, NodeId, broker};
use harness::load::transactional::{
    LONG_TIMEOUT_MS, TxnProducer, TxnVersion, coordinator, retry_until_ok, stable_offset,
};
use harness::orders::{
    OFFSETS_TOPIC, ORDERS, TOPIC, TXN_STATE_TOPIC, brokers, configure_topic, create_partition_per_broker,
    expect, restart_with, start_with_topic,
};
use harness::raw::Connection;
use harness::raw::transactions::{TxnIdentity, TxnResult};
use harness::{TIMEOUT, queries, wait};
use wire::ErrorCode;

#[cfg(feature = "librdkafka")]
use super::fixture::expect_read;
use super::fixture::partition_of;

/// BC-109: `ids` transactional ids expire in one check, although their tombstones are several times the batch size
/// limit.
pub fn many_ids_expire_together(ids: usize) -> Result<String> {
    const BATCH_BYTES: usize = 16 << 10;
    let name = |number: usize| format!("a-job-that-takes-a-new-id-for-each-checkpoint-{number}");
    ensure!(ids * name(0).len() > 3 * BATCH_BYTES, "{ids} ids are too few");
    let mut cluster = brokers(1).start()?;
    let bootstrap = cluster.bootstrap();
    let first = TxnProducer::start(&bootstrap, &name(0), TxnVersion::Second)?;
    configure_topic(
        &cluster,
        TXN_STATE_TOPIC,
        &[("max.message.bytes", &BATCH_BYTES.to_string())],
    )?;
    let mut connection = first.coordinator()?;
    for number in 1..ids {
        retry_until_ok("an id", || {
            connection.init_txn_producer(&TxnIdentity::named(&name(number)), LONG_TIMEOUT_MS)
        })?;
    }
    ensure!(connection.list_transactions()?.len() == ids, "not all are listed");

    let expiration = "transactional.id.expiration.ms";
    let interval = (
        "transaction.remove.expired.transaction.cleanup.interval.ms",
        "200",
    );
    restart_with(&mut cluster, &[(expiration, "1"), interval])?;
    let started = Instant::now();
    let end = 2 * i64::try_from(ids)?;
    wait::until_equal(
        "tombstones, and ids left",
        Duration::from_secs(30),
        (end, 0),
        || {
            let mut leader = queries::leader(&bootstrap, TXN_STATE_TOPIC, 0)?;
            Ok((
                leader.list_offset(TXN_STATE_TOPIC, 0, -1)?.2,
                leader.list_transactions()?.len(),
            ))
        },
    )?;
    let elapsed = started.elapsed();

    restart_with(&mut cluster, &[(expiration, "")])?;
    let again = TxnProducer::start(&bootstrap, &name(0), TxnVersion::Second)?;
    ensure!(
        again.identity.producer_id != first.identity.producer_id && again.identity.epoch == 0,
        "{:?} after {:?}",
        again.identity,
        first.identity
    );
    let listed = again.coordinator()?.list_transactions()?;
    ensure!(
        listed == [name(0)],
        "{} ids are back after a restart",
        listed.len()
    );
    Ok(format!(
        "{ids} ids gone in {elapsed:.1?}, and for good; an id can be used again"
    ))
}

/// BC-110: while the coordinator is down or loading, old clients get only errors that they know to be retriable.
#[cfg(feature = "librdkafka")]
pub fn old_clients_get_known_errors() -> Result<String> {
    let mut cluster = two_brokers_without_replication()?;
    let bootstrap = cluster.bootstrap();
    create_partition_per_broker(&cluster, TOPIC)?;
    let (victim, _) = coordinator(&bootstrap, "any")?;
    let survivor = broker(3 - victim.0);
    let (partition, group) = ((TOPIC, partition_of(survivor)), group_at(&bootstrap, survivor)?);
    let mut done = TxnProducer::start(&bootstrap, "done", TxnVersion::First)?;
    done.write(partition, &["before"])?;
    done.complete(TxnResult::Commit)?;
    let mut open = TxnProducer::start(&bootstrap, "open", TxnVersion::First)?;
    open.add_partition(partition)?;
    open.add_offsets(&group)?;

    cluster.kill(victim)?;
    let mut other = Connection::open(&cluster.address(survivor)?)?;
    let identity = open.identity.clone();
    let no_replicas = [ErrorCode::NOT_ENOUGH_REPLICAS];
    let no_coordinator = [
        ErrorCode::COORDINATOR_LOAD_IN_PROGRESS,
        ErrorCode::COORDINATOR_NOT_AVAILABLE,
    ];
    let retriable = [no_coordinator[0], no_coordinator[1], ErrorCode::NOT_COORDINATOR];
    let produce = |at: &mut Connection| at.produce_txn(10, &identity, partition, (0, &["after"]));
    let commit_offset = |at: &mut Connection| at.txn_offset_commit(3, &identity, &group, (partition, 7));
    let codes = [
        produce(&mut other)?,
        commit_offset(&mut other)?,
        other.add_partition(&identity, partition)?,
    ];
    expect("Produce v10", codes[0], &no_replicas)?;
    expect("TxnOffsetCommit v3", codes[1], &no_coordinator)?;
    expect("AddPartitionsToTxn v3", codes[2], &retriable)?;

    cluster.start(victim)?;
    let back = cluster.address(victim)?;
    let at_back = || Connection::open(&back);
    let end_again = || Ok(at_back()?.end_txn(1, &done.identity, TxnResult::Commit)?.0);
    std::thread::scope(|scope| {
        let at_other = || Connection::open(&cluster.address(survivor)?);
        let threads = [
            scope.spawn(move || {
                retry_until_success("Produce v10", &no_replicas, || produce(&mut at_other()?))
            }),
            scope.spawn(move || {
                retry_until_success("TxnOffsetCommit v3", &retriable, || {
                    commit_offset(&mut at_other()?)
                })
            }),
            scope.spawn(|| {
                retry_until_success("AddPartitionsToTxn v3", &retriable, || {
                    Connection::open(&back)?.add_partition(&identity, partition)
                })
            }),
            scope.spawn(|| retry_until_success("EndTxn v1 again", &retriable, end_again)),
        ];
        threads
            .into_iter()
            .try_for_each(|thread| thread.join().ok().context("it panicked")?)
    })?;
    open.end(TxnResult::Commit)?;
    expect_read(&bootstrap, 2, &["before", "after"])?;
    ensure!(
        stable_offset(&bootstrap, &group, partition)? == 7,
        "the offset is lost"
    );
    let [produced, committed, added] = codes;
    Ok(format!("{produced}, {committed}, {added}; then all go on"))
}

fn two_brokers_without_replication() -> Result<Cluster> {
    let builder = brokers(2).set("transaction.state.log.replication.factor", 1);
    let builder = builder.set("offsets.topic.replication.factor", 1);
    builder.set("offsets.topic.num.partitions", 4).start()
}

fn group_at(bootstrap: &str, id: NodeId) -> Result<String> {
    let mut names = (0..).map(|number| format!("group-{number}"));
    let group = wait::until("a group of that broker", TIMEOUT, || {
        let group = names.next().context("names have no end")?;
        ensure!(
            queries::coordinator(bootstrap, &group)?.0 == id.0.cast_signed(),
            "elsewhere"
        );
        Ok(group)
    })?;
    queries::wait_for_full_isr(bootstrap, OFFSETS_TOPIC, TIMEOUT)?;
    stable_offset(bootstrap, &group, ORDERS).map(|_| group)
}

/// Retries while the request fails or returns a `retriable` code. The next response must be a success.
fn retry_until_success(
    what: &str,
    retriable: &[ErrorCode],
    request: impl Fn() -> Result<ErrorCode>,
) -> Result<()> {
    let code = wait::until(what, TIMEOUT, || {
        let code = request()?;
        ensure!(!retriable.contains(&code), "{code}");
        Ok(code)
    })?;
    expect(what, code, &[ErrorCode::NONE])
}

/// Recovers as Flink does: a client with only the producer id and epoch from a checkpoint commits, and commits again
/// after the next failure. The coordinator is killed before each commit.
#[cfg(feature = "librdkafka")]
pub fn commit_is_resumed() -> Result<String> {
    let (mut cluster, bootstrap) = start_with_topic(brokers(3))?;
    let mut checkpoint = Vec::new();
    for txn_version in TxnVersion::BOTH {
        let mut producer = TxnProducer::start(&bootstrap, &format!("sink-{txn_version:?}"), txn_version)?;
        producer.write(ORDERS, &[&format!("{txn_version:?}")])?;
        checkpoint.push((producer.identity, txn_version));
    }
    let resumed = || {
        checkpoint
            .iter()
            .map(|(identity, txn_version)| TxnProducer::resume(&bootstrap, identity.clone(), *txn_version))
    };
    for _ in 0..2 {
        [TXN_STATE_TOPIC, TOPIC]
            .iter()
            .try_for_each(|topic| queries::wait_for_full_isr(&bootstrap, topic, TIMEOUT))?;
        cluster.restart(coordinator(&bootstrap, "any")?.0)?;
        resumed().try_for_each(|mut producer| producer.complete(TxnResult::Commit))?;
        cluster.wait_until_serving()?;
        expect_read(&bootstrap, 1, &["First", "Second"])?;
    }
    for producer in resumed() {
        TxnProducer::start(&bootstrap, &producer.identity.transactional_id, TxnVersion::First)?;
        producer.expect_fenced()?;
    }
    Ok("committed twice after a kill each, stored once, and fenced by a successor; both versions".to_owned())
}

#[test]
#[cfg(feature = "librdkafka")]
fn bc_110_old_clients_get_errors_that_they_know() {
    old_clients_get_known_errors().unwrap();
}

#[test]
#[cfg(feature = "librdkafka")]
fn a_commit_is_resumed_from_a_checkpoint_after_the_coordinator_was_killed() {
    commit_is_resumed().unwrap();
}

#[test]
fn bc_109_many_ids_expire_together() {
    many_ids_expire_together(1_200).unwrap();
}
