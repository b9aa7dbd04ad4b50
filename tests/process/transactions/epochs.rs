//! Producer epoch consumption (BC-107) and exhaustion.
#![cfg(all(feature = "ci", feature = "librdkafka"))]

use std::io::Write as _;

use anyhow::{Context, Result, ensure};
use harness::cluster::{Cluster, broker};
use harness::load::transactional::{LONG_TIMEOUT_MS, TxnProducer, TxnVersion, coordinator, retry_until_ok};
use harness::orders::{ORDERS, TOPIC, TXN_STATE_TOPIC, brokers, expect, start_with_topic};
use harness::raw::Batch;
use harness::raw::batch::now_ms;
use harness::raw::bytes::Writer;
use harness::raw::transactions::{TxnIdentity, TxnResult};
use harness::{TIMEOUT, queries, wait};
use wire::ErrorCode;

use super::fixture::expect_read;

/// The way in which producers reach their second-to-last epoch.
#[derive(Clone, Copy, Debug)]
pub enum EpochSetup {
    /// One InitProducerId request per epoch.
    Bumped,
    /// A record in Kafka's format, appended to the coordinator's log.
    Injected,
}

/// The last epoch given to a producer. The next one is reserved for markers.
const LAST_EPOCH: i16 = i16::MAX - 1;

/// The producers, each named after how it passes the last epoch.
const WRITERS: [(&str, TxnVersion); 4] = [
    ("commits", TxnVersion::Second),
    ("asks", TxnVersion::First),
    ("hangs", TxnVersion::First),
    ("hangs too", TxnVersion::Second),
];

/// BC-107: a new producer instance that keeps retrying while the coordinator cannot write consumes no epochs.
pub fn outage_consumes_no_epochs() -> Result<String> {
    let (mut cluster, bootstrap) = start_with_topic(brokers(3))?;
    let mut old = TxnProducer::start(&bootstrap, "writer", TxnVersion::First)?;
    old.write(ORDERS, &["aborted"])?;
    queries::wait_for_full_isr(&bootstrap, TXN_STATE_TOPIC, TIMEOUT)?;
    let (survivor, mut connection) = coordinator(&bootstrap, "writer")?;
    for id in cluster.brokers().into_iter().filter(|id| *id != survivor) {
        cluster.terminate(id)?;
    }
    wait::until_equal("replicas in sync", TIMEOUT, 1, || {
        Ok(queries::partitions(&bootstrap, TXN_STATE_TOPIC)?[0].isr.len())
    })?;
    let retriable = [
        ErrorCode::COORDINATOR_LOAD_IN_PROGRESS,
        ErrorCode::COORDINATOR_NOT_AVAILABLE,
        ErrorCode::NOT_COORDINATOR,
        ErrorCode::CONCURRENT_TRANSACTIONS,
    ];
    for _ in 0..200 {
        let (code, _) = connection.init_txn_producer(&TxnIdentity::named("writer"), LONG_TIMEOUT_MS)?;
        expect("InitProducerId with one replica of three", code, &retriable)?;
    }

    cluster.start_all()?;
    let mut new = TxnProducer::start(&bootstrap, "writer", TxnVersion::First)?;
    let grown = new.identity.epoch - old.identity.epoch;
    ensure!(
        new.identity.producer_id == old.identity.producer_id && (1..=2).contains(&grown),
        "{:?} after {:?}",
        new.identity,
        old.identity
    );
    old.expect_fenced()?;
    expect(
        "the old one's batch",
        old.send(ORDERS, &["fenced"])?,
        &[ErrorCode::INVALID_PRODUCER_EPOCH],
    )?;
    new.write(ORDERS, &["committed"])?;
    new.end(TxnResult::Commit)?;
    expect_read(&bootstrap, 1, &["committed"])?;
    Ok(format!("200 refusals, the epoch grew by {grown}"))
}

/// At the last epoch a producer gets a new producer id: on commit, on InitProducerId, or when it takes over an open
/// transaction.
pub fn exhaustion_rotates_producer_id(setup: EpochSetup) -> Result<String> {
    let (mut cluster, bootstrap) = start_with_topic(brokers(1))?;
    let start_all = || {
        WRITERS
            .iter()
            .map(|(name, txn_version)| TxnProducer::start(&bootstrap, name, *txn_version))
            .collect::<Result<Vec<_>>>()
    };
    match setup {
        EpochSetup::Bumped => bump_epochs(&start_all()?)?,
        EpochSetup::Injected => inject_epochs(&mut cluster, &start_all()?)?,
    }
    let mut old = start_all()?;
    for producer in &mut old {
        ensure!(producer.identity.epoch == LAST_EPOCH, "{:?}", producer.identity);
        producer.write(ORDERS, &[&producer.identity.transactional_id.clone()])?;
    }

    let commit = |mut producer: TxnProducer| producer.complete(TxnResult::Commit).map(|()| producer.identity);
    let mut new = vec![commit(old[0].clone())?];
    ensure!(
        commit(old[0].clone())? == new[0],
        "a retry of the commit returns another id"
    );
    commit(old[1].clone())?;
    let bump_epoch = || {
        retry_until_ok("the next epoch", || {
            old[1]
                .coordinator()?
                .init_txn_producer(&old[1].identity, LONG_TIMEOUT_MS)
        })
    };
    new.push(bump_epoch()?);
    ensure!(
        bump_epoch()? == new[1],
        "a retry of InitProducerId returns another id"
    );
    for (name, txn_version) in &WRITERS[2..] {
        new.push(TxnProducer::start(&bootstrap, name, *txn_version)?.identity);
    }
    cluster.restart(broker(1))?;
    ensure!(
        commit(old[0].clone())? == new[0],
        "a retry of the commit after a kill returns another id"
    );

    for ((old, new), (_, txn_version)) in old.iter().zip(new).zip(WRITERS) {
        // A new instance's epoch may have been bumped once more, after the abort.
        let epoch_max = i16::from(old.identity.transactional_id.starts_with("hangs"));
        ensure!(
            new.producer_id != old.identity.producer_id && new.epoch <= epoch_max,
            "{new:?} after {:?}",
            old.identity
        );
        let mut next = TxnProducer::resume(&bootstrap, new, txn_version);
        next.write(ORDERS, &["next"])?;
        next.end(TxnResult::Commit)?;
    }
    expect_read(
        &bootstrap,
        1,
        &["commits", "asks", "next", "next", "next", "next"],
    )?;
    Ok(format!(
        "4 producers pass epoch {LAST_EPOCH}; retries are known, a commit's also after a kill"
    ))
}

fn bump_epochs(producers: &[TxnProducer]) -> Result<()> {
    let one = |producer: &TxnProducer| {
        let (mut connection, mut identity) = (producer.coordinator()?, producer.identity.clone());
        for epoch in 1..LAST_EPOCH {
            identity = retry_until_ok("the next epoch", || {
                connection.init_txn_producer(&identity, LONG_TIMEOUT_MS)
            })?;
            ensure!(identity.epoch == epoch, "{identity:?} instead of epoch {epoch}");
        }
        Ok(())
    };
    std::thread::scope(|scope| {
        let threads: Vec<_> = producers
            .iter()
            .map(|producer| scope.spawn(|| one(producer)))
            .collect();
        threads
            .into_iter()
            .try_for_each(|thread| thread.join().ok().context("it panicked")?)
    })
}

fn inject_epochs(cluster: &mut Cluster, producers: &[TxnProducer]) -> Result<()> {
    let bootstrap = cluster.bootstrap();
    let mut batch = Batch::new(&vec![&b""[..]; producers.len()]);
    batch.base_offset = queries::leader(&bootstrap, TXN_STATE_TOPIC, 0)?
        .list_offset(TXN_STATE_TOPIC, 0, -1)?
        .2;
    batch.leader_epoch = queries::partitions(&bootstrap, TXN_STATE_TOPIC)?[0].leader_epoch;
    for (record, TxnProducer { identity, .. }) in batch.records.iter_mut().zip(producers) {
        record.key = Some(
            Writer::new()
                .i16(0)
                .string(&identity.transactional_id)
                .bytes()
                .to_vec(),
        );
        let mut value = Writer::new();
        value
            .i16(0)
            .i64(identity.producer_id)
            .i16(LAST_EPOCH - 1)
            .i32(LONG_TIMEOUT_MS);
        // State Empty, no partitions, last updated now, no start time.
        value.i8(0).i32(-1).i64(now_ms()).i64(-1);
        record.value = Some(value.bytes().to_vec());
    }
    cluster.kill(broker(1))?;
    let segment = cluster
        .data_dir(broker(1))?
        .join(format!("{TXN_STATE_TOPIC}-0/{:020}.log", 0));
    std::fs::OpenOptions::new()
        .append(true)
        .open(segment)?
        .write_all(&batch.bytes())?;
    cluster.start_all()?;
    queries::wait_for_full_isr(&bootstrap, TOPIC, TIMEOUT)
}

#[test]
fn bc_107_an_outage_consumes_no_epochs() {
    outage_consumes_no_epochs().unwrap();
}

#[test]
fn the_last_epoch_leads_to_a_new_producer_id() {
    exhaustion_rotates_producer_id(EpochSetup::Injected).unwrap();
}
