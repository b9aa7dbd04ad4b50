//! Checks that each transaction setting takes effect.
#![cfg(feature = "ci")]

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use harness::cluster::broker;
use harness::load::transactional::{TxnProducer, TxnVersion, coordinator, retry_until_final, retry_until_ok};
use harness::orders::{
    ORDERS, TOPIC, TXN_STATE_TOPIC, brokers, create_partition_per_broker, expect, restart_with,
    start_with_topic,
};
use harness::raw::Connection;
use harness::raw::admin::{ConfigOp, resource};
use harness::raw::transactions::{PreparedTxn, TxnIdentity, TxnResult};
use harness::{TIMEOUT, queries, wait};
use wire::ErrorCode;

#[cfg(feature = "librdkafka")]
use super::fixture::expect_read;
use super::fixture::partition_of;
use crate::compaction::fixture::file_sizes;

/// Changes `transaction.partition.verification.enable` dynamically for all brokers.
#[test]
fn verification_is_switched_while_brokers_run() -> Result<()> {
    let cluster = brokers(2).start()?;
    let bootstrap = cluster.bootstrap();
    create_partition_per_broker(&cluster, TOPIC)?;
    let mut strays = 0;
    let mut wait_for_stray_code = |expected| {
        (0..2).try_for_each(|partition| {
            wait::until_equal("a batch that was not added", TIMEOUT, expected, || {
                strays += 1;
                TxnProducer::start(&bootstrap, &format!("stray-{strays}"), TxnVersion::First)?
                    .send((TOPIC, partition), &["stray"])
            })
        })
    };
    let change = |operation| {
        let changes = [("transaction.partition.verification.enable", operation)];
        let code =
            Connection::open(&cluster.address(broker(1))?)?.alter_config(resource::BROKER, "", &changes)?;
        expect("the change", ErrorCode(code), &[ErrorCode::NONE])
    };
    wait_for_stray_code(ErrorCode::TRANSACTION_ABORTABLE)?;
    change(ConfigOp::Set("false"))?;
    wait_for_stray_code(ErrorCode::NONE)?;
    let mut second = TxnProducer::start(&bootstrap, "second", TxnVersion::Second)?;
    second.write(ORDERS, &["added"])?;
    ensure!(
        second.state()? == "Ongoing",
        "a leader must add its partition all the same"
    );
    change(ConfigOp::Delete)?;
    wait_for_stray_code(ErrorCode::TRANSACTION_ABORTABLE)?;
    Ok(())
}

/// The `transaction.state.log.*` settings define the topic. With a minimum ISR of one, a coordinator keeps working
/// alone.
#[test]
fn state_log_is_created_as_configured() -> Result<()> {
    let builder = brokers(2).set("transaction.state.log.num.partitions", 3);
    let (mut cluster, bootstrap) =
        start_with_topic(builder.set("transaction.state.log.segment.bytes", 1 << 20))?;
    // Each start writes the name once, 1.2 MB in total.
    let name = "n".repeat(30_000);
    (0..40).try_for_each(|_| TxnProducer::start(&bootstrap, &name, TxnVersion::Second).map(drop))?;
    queries::wait_for_full_isr(&bootstrap, TXN_STATE_TOPIC, TIMEOUT)?;
    let replicas: Vec<usize> = queries::partitions(&bootstrap, TXN_STATE_TOPIC)?
        .iter()
        .map(|partition| partition.replicas.len())
        .collect();
    ensure!(replicas == [2; 3], "replicas by partition: {replicas:?}");
    let (survivor, _) = coordinator(&bootstrap, &name)?;
    let dir = cluster.data_dir(survivor)?;
    let segments =
        (0..3).map(|index| Ok(file_sizes(&dir.join(format!("{TXN_STATE_TOPIC}-{index}")), ".log")?.len()));
    let segments: usize = segments.sum::<Result<_>>()?;
    ensure!(segments == 4, "{segments} segments in three partitions");

    cluster.terminate(broker(3 - survivor.0))?;
    let mut producer = TxnProducer::start(&bootstrap, "alone", TxnVersion::Second)?;
    producer.write(ORDERS, &["committed"])?;
    producer.complete(TxnResult::Commit)?;
    Ok(())
}

const ABORT_INTERVAL: &str = "transaction.abort.timed.out.transaction.cleanup.interval.ms";
const HOUR_MS: &str = "3600000";
/// Ten times the short intervals used here, so anything that is due has happened by then.
const QUIET: Duration = Duration::from_millis(500);

/// Checks `transaction.max.timeout.ms` and the interval of the timeout check.
#[test]
#[cfg(feature = "librdkafka")]
fn timeout_limit_and_check_interval_follow_the_config() -> Result<()> {
    let builder = brokers(1).set("transaction.max.timeout.ms", 5_000);
    let (mut cluster, bootstrap) = start_with_topic(builder.set(ABORT_INTERVAL, HOUR_MS))?;
    for (timeout_ms, expected) in [
        (5_000, ErrorCode::NONE),
        (5_001, ErrorCode::INVALID_TRANSACTION_TIMEOUT),
    ] {
        let (code, _) = retry_until_final("an id", || {
            coordinator(&bootstrap, "any")?
                .1
                .init_txn_producer(&TxnIdentity::named("any"), timeout_ms)
        })?;
        expect(&format!("a timeout of {timeout_ms} ms"), code, &[expected])?;
    }
    let mut late = TxnProducer::with_timeout(&bootstrap, "late", TxnVersion::First, 1)?;
    late.write(ORDERS, &["aborted"])?;
    wait::sleep(QUIET);
    ensure!(late.state()? == "Ongoing", "it was looked at before the hour");

    restart_with(&mut cluster, &[(ABORT_INTERVAL, "50")])?;
    late.wait_for_state("CompleteAbort")?;
    late.expect_fenced()?;
    let later = TxnProducer::with_timeout(&bootstrap, "later", TxnVersion::First, 1)?;
    later.add_partition(ORDERS)?;
    later.wait_for_state("CompleteAbort")?;
    let mut punctual = TxnProducer::with_timeout(&bootstrap, "punctual", TxnVersion::Second, 5_000)?;
    punctual.write(ORDERS, &["committed"])?;
    punctual.end(TxnResult::Commit)?;
    expect_read(&bootstrap, 1, &["committed"])?;
    Ok(())
}

/// An id expires only after both `transactional.id.expiration.ms` and the cleanup interval have passed.
#[test]
#[cfg(feature = "librdkafka")]
fn transactional_ids_expire_as_configured() -> Result<()> {
    let keys = |expiration, interval| {
        [
            ("transactional.id.expiration.ms", expiration),
            (
                "transaction.remove.expired.transaction.cleanup.interval.ms",
                interval,
            ),
        ]
    };
    let (mut cluster, bootstrap) = start_with_topic(brokers(1))?;
    let idle = TxnProducer::start(&bootstrap, "idle", TxnVersion::First)?;
    let mut open = TxnProducer::start(&bootstrap, "open", TxnVersion::First)?;
    open.write(ORDERS, &["committed"])?;
    for keys in [keys(HOUR_MS, "50"), keys("1", HOUR_MS)] {
        restart_with(&mut cluster, &keys)?;
        open.state()?;
        wait::sleep(QUIET);
        let listed = open.coordinator()?.list_transactions()?;
        ensure!(listed == ["idle", "open"], "{listed:?} with {keys:?}");
    }
    restart_with(&mut cluster, &keys("1", "50"))?;
    wait::until_equal("the ids", TIMEOUT, vec!["open".to_owned()], || {
        open.coordinator()?.list_transactions()
    })?;
    let code = idle.coordinator()?.add_partition(&idle.identity, ORDERS)?;
    expect(
        "an id that has expired",
        code,
        &[ErrorCode::INVALID_PRODUCER_ID_MAPPING],
    )?;
    open.end(TxnResult::Commit)?;
    expect_read(&bootstrap, 1, &["committed"])?;
    Ok(())
}

/// With `transaction.two.phase.commit.enable`, a two-phase transaction waits indefinitely for its external coordinator.
#[cfg(feature = "librdkafka")]
pub fn two_phase_commit() -> Result<String> {
    let builder = brokers(1).set("unstable.api.versions.enable", true);
    let (mut cluster, bootstrap) = start_with_topic(builder.set(ABORT_INTERVAL, 50))?;
    let init = |open| {
        coordinator(&bootstrap, "external")?
            .1
            .init_two_phase("external", 1, open)
    };
    let (code, _) = retry_until_final("two phases", || init(PreparedTxn::Abort))?;
    expect(
        "two phases without the key",
        code,
        &[ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED],
    )?;

    restart_with(&mut cluster, &[("transaction.two.phase.commit.enable", "true")])?;
    let identity = retry_until_ok("two phases", || init(PreparedTxn::Abort))?;
    let mut prepared = TxnProducer::resume(&bootstrap, identity, TxnVersion::Second);
    prepared.write(ORDERS, &["prepared"])?;
    expect(
        "keeping what is prepared",
        init(PreparedTxn::Keep)?.0,
        &[ErrorCode::UNSUPPORTED_VERSION],
    )?;
    cluster.restart(broker(1))?;
    let witness = TxnProducer::with_timeout(&bootstrap, "witness", TxnVersion::First, 1)?;
    witness.add_partition(ORDERS)?;
    witness.wait_for_state("CompleteAbort")?;
    prepared.end(TxnResult::Commit)?;
    expect_read(&bootstrap, 1, &["prepared"])?;
    Ok("refused without the key; with it a transaction outlives its timeout and a kill".to_owned())
}

/// `add.partitions.to.txn.retry.backoff.max.ms` limits how long a leader waits for the previous transaction to
/// complete. Here the wait times out.
#[test]
#[cfg(feature = "librdkafka")]
fn leader_backs_off_as_configured_for_the_previous_transaction() -> Result<()> {
    let builder = brokers(2).set("transaction.state.log.replication.factor", 1);
    let mut cluster = builder
        .set("add.partitions.to.txn.retry.backoff.max.ms", 1_200)
        .start()?;
    let bootstrap = cluster.bootstrap();
    create_partition_per_broker(&cluster, TOPIC)?;
    let (survivor, mut leader) = coordinator(&bootstrap, "writer")?;
    let (victim, partition) = (broker(3 - survivor.0), (TOPIC, partition_of(survivor)));
    let mut producer = TxnProducer::start(&bootstrap, "writer", TxnVersion::Second)?;
    producer.write((TOPIC, partition_of(victim)), &["first"])?;
    cluster.kill(victim)?;
    producer.end(TxnResult::Commit)?;

    let started = Instant::now();
    let code = leader.produce_txn(12, &producer.identity, partition, (0, &["second"]))?;
    let elapsed = started.elapsed();
    expect(
        "a batch while a marker waits",
        code,
        &[ErrorCode::CONCURRENT_TRANSACTIONS],
    )?;
    ensure!(elapsed >= Duration::from_secs(1), "it gave up after {elapsed:?}");
    cluster.start_all()?;
    producer.write(partition, &["second"])?;
    producer.end(TxnResult::Commit)?;
    expect_read(&bootstrap, 2, &["first", "second"])?;
    Ok(())
}

#[test]
#[cfg(feature = "librdkafka")]
fn two_phase_transaction_has_no_timeout() {
    two_phase_commit().unwrap();
}
