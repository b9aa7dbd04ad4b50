//! Idempotent and transactional load on MinIO while leaders are killed, a follower is wiped, and the store throttles
//! and fails. Afterwards every acknowledged record must be read from the bucket, which must have no orphan.
#![cfg(feature = "nightly")]

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use harness::cluster::broker;
use harness::orders::{TXN_STATE_TOPIC, brokers};
use harness::raw::NewTopic;
use harness::raw::transactions::TopicPartition;
use harness::tiered::partition::{OffsetSpec, offset, wait_for_offset};
use harness::tiered::{StoreFault, TieredCluster, orphans};
use harness::tools::load::{Load, LoadConfig, TailReader, read_all};
use harness::tools::minio;
use harness::{queries, wait};
use oracle::{History, Reader, check};

use super::transactions::{self, PARTITIONS, TxnLoad};
use crate::report::at_least;

/// The topic of the idempotent producer.
const TOPIC: &str = "events";
const TOPICS: [&str; 2] = [TOPIC, transactions::TOPIC];
const OUTAGE: Duration = Duration::from_secs(60);
const TIMEOUT: Duration = Duration::from_secs(90);

/// Runs the check.
pub fn run() -> Result<String> {
    // The sweep interval keeps its default of a day, so elections and failed uploads must trigger the cleanup.
    let keys = [
        ("object.store.delete.delay.ms", "2000"),
        ("remote.log.manager.task.interval.ms", "500"),
    ];
    let mut tiered = TieredCluster::start(brokers(3), minio::bucket()?, &keys)?;
    load_and_verify(&mut tiered).inspect_err(|_| tiered.cluster.keep_if_requested())
}

fn load_and_verify(tiered: &mut TieredCluster) -> Result<String> {
    let bootstrap = tiered.bootstrap.clone();
    for (name, segment_bytes) in TOPICS.into_iter().zip(["65536", "16384"]) {
        let topic = NewTopic::new(name, PARTITIONS, 3)
            .with("min.insync.replicas", "2")
            .with("remote.storage.enable", "true")
            .with("local.retention.ms", "1000")
            .with("internal.segment.bytes", segment_bytes);
        queries::create_topic(&bootstrap, topic)?;
    }
    let load = Load::start(LoadConfig {
        records_per_second: 1_000,
        // A batch must fit into a segment.
        settings: vec![("batch.size".to_owned(), "16384".to_owned())],
        ..LoadConfig::new(&bootstrap, TOPIC, PARTITIONS)
    })?;
    let txn_load = TxnLoad::start(&bootstrap)?;
    let tail = TailReader::start(&bootstrap, TOPIC, PARTITIONS, Reader(1))?;

    tiered.bucket.proxy().inject(StoreFault::S3Latency, |_| true);
    let mut kills = kill_leaders_and_wipe_a_follower(tiered).context("with a slow store")?;
    tiered.bucket.proxy().inject(StoreFault::ThrottleHalf, |_| true);
    let late_reader = TailReader::start(&bootstrap, TOPIC, PARTITIONS, Reader(2))?;
    kills += kill_leaders_and_wipe_a_follower(tiered).context("with throttling")?;
    let throttled = at_least("throttled requests", tiered.bucket.proxy().take_failed(), 50)?;
    let in_outage = at_least(
        "records acknowledged in the outage",
        outage(tiered, &load)?,
        30_000,
    )?;
    let failed = at_least(
        "requests failed in the outage",
        tiered.bucket.proxy().take_failed(),
        10,
    )?;
    wait_until_remote(&bootstrap).context("after the outage")?;

    let (written, txns) = (load.finish()?, txn_load.finish()?);
    ensure!(written.errors.is_empty(), "the producer saw {:?}", written.errors);
    let mut reads = [tail.finish()?, late_reader.finish()?].concat();
    wait_until_remote(&bootstrap)?;
    let objects = at_least("objects", orphans::wait_for_none(tiered)?.len() as u64, 150)?;
    reads.extend(read_all(&bootstrap, TOPIC, PARTITIONS, Reader(3), TIMEOUT)?);
    let verdict = check(&History {
        sends: written.sends,
        reads,
        complete: [Reader(3)].into(),
        ..History::default()
    });
    ensure!(verdict.is_valid(), "{verdict}");
    txns.verify(&bootstrap)?;
    Ok(format!(
        "{} idempotent records and {} committed transactions read from offset 0, once and in order, and none of {} aborted\n\
         {} leaders killed, 2 followers wiped, {throttled} requests throttled\n\
         {in_outage} records acknowledged and {failed} store requests failed in an outage of {OUTAGE:?}\n\
         {objects} objects in the bucket, no orphan",
        at_least("acknowledged records", verdict.acknowledged as u64, 60_000)?,
        at_least("committed transactions", txns.committed.len() as u64, 200)?,
        at_least("aborted transactions", txns.aborted, 60)?,
        at_least("kills", kills + 1, 7)?,
    ))
}

/// Returns the number of leaders killed.
fn kill_leaders_and_wipe_a_follower(tiered: &mut TieredCluster) -> Result<u32> {
    wait_until_remote(&tiered.bootstrap)?;
    let partition = queries::partitions(&tiered.bootstrap, TOPIC)?.remove(0);
    // The first follower is next in line, so it leads with its rebuilt state after the first kill.
    let follower = partition.replicas.iter().find(|id| **id != partition.leader);
    let follower = broker(follower.context("no follower")?.cast_unsigned());
    tiered.cluster.kill(follower)?;
    tiered.cluster.wipe(follower)?;
    recover(tiered).context("after the wipe")?;
    let mut kills = 0;
    for partition in [(TOPIC, 0), (transactions::TOPIC, 1), (TOPIC, 2)] {
        // A commit shows that the leader is copying when it is killed.
        let copied = offset(&tiered.bootstrap, partition, OffsetSpec::LatestTiered)?;
        wait_for_offset(&tiered.bootstrap, partition, OffsetSpec::LatestTiered, copied + 1)?;
        kill_leader(tiered, partition)?;
        recover(tiered)?;
        kills += 1;
    }
    Ok(kills)
}

/// Makes the store unresponsive and then unreachable, and kills a leader in between. Returns the number of records
/// acknowledged meanwhile.
fn outage(tiered: &mut TieredCluster, load: &Load) -> Result<u64> {
    let started = Instant::now();
    tiered.bucket.proxy().inject(StoreFault::Hold, |_| true);
    wait::sleep(OUTAGE / 2);
    tiered.bucket.proxy().inject(StoreFault::Disconnect, |_| true);
    kill_leader(tiered, (TOPIC, 1))?;
    recover(tiered).context("during the outage")?;
    let recovered = Instant::now();
    wait::sleep(OUTAGE.saturating_sub(started.elapsed()));
    let acknowledgements = load.acknowledgements();
    let writable = acknowledgements.partitions_since(recovered);
    at_least(
        "writable partitions in the outage",
        writable as u64,
        PARTITIONS as u64,
    )?;
    tiered.bucket.proxy().heal();
    Ok(acknowledgements.count_between(started, Instant::now()) as u64)
}

/// Kills a partition's leader, and waits for its successor.
fn kill_leader(tiered: &mut TieredCluster, (topic, index): TopicPartition<'_>) -> Result<()> {
    let leader = queries::partitions(&tiered.bootstrap, topic)?[usize::try_from(index)?].leader;
    tiered.cluster.kill(broker(u32::try_from(leader)?))?;
    queries::leader(&tiered.bootstrap, topic, index).map(drop)
}

fn recover(tiered: &mut TieredCluster) -> Result<()> {
    tiered.cluster.start_all()?;
    let mut topics = TOPICS.into_iter().chain([TXN_STATE_TOPIC]);
    topics.try_for_each(|topic| queries::wait_for_full_isr(&tiered.bootstrap, topic, TIMEOUT))
}

/// Waits until the leaders have deleted their local copy of everything written so far.
fn wait_until_remote(bootstrap: &str) -> Result<()> {
    let partitions = TOPICS
        .into_iter()
        .flat_map(|topic| (0..PARTITIONS).map(move |index| (topic, index)));
    let ends = wait::until("the end offsets", TIMEOUT, || {
        let ends = partitions
            .clone()
            .map(|partition| offset(bootstrap, partition, OffsetSpec::Latest));
        ends.collect::<Result<Vec<_>>>()
    })?;
    for (partition, end) in partitions.zip(ends) {
        wait_for_offset(bootstrap, partition, OffsetSpec::EarliestLocal, end.max(1))?;
    }
    Ok(())
}
