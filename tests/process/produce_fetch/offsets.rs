//! Partition offsets as clients see them: BC-068 to BC-071, BC-077.
#![cfg(feature = "ci")]

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::cluster::{Cluster, NodeId, broker};
use harness::error_codes::expect;
use harness::raw::requests::FetchLimits;
use harness::raw::{Batch, Connection, NewTopic, code};
use harness::{TIMEOUT, queries, wait};
#[cfg(feature = "librdkafka")]
use rdkafka::ClientConfig;
#[cfg(feature = "librdkafka")]
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer};
#[cfg(feature = "librdkafka")]
use rdkafka::error::KafkaError;
#[cfg(feature = "librdkafka")]
use rdkafka::message::Message;
#[cfg(feature = "librdkafka")]
use rdkafka::topic_partition_list::{Offset, TopicPartitionList};

/// The ListOffsets timestamps for the latest offset, the earliest offset and the maximum timestamp.
pub const LATEST: i64 = -1;
const EARLIEST: i64 = -2;
const MAX_TIMESTAMP: i64 = -3;

/// Appends one batch with this many records to partition 0.
pub fn append(leader: &mut Connection, topic: &str, acks: i16, records: usize) -> Result<()> {
    let values = vec![&b"record"[..]; records];
    let actual = leader.produce(topic, 0, acks, &Batch::new(&values).bytes())?;
    expect("a batch", actual.error, &[code::NONE])
}

/// BC-068: an offset between the high watermark and the log end is not out of range.
fn fetch_above_high_watermark(cluster: &mut Cluster) -> Result<()> {
    let name = "bc-068";
    let new_topic = NewTopic::new(name, 1, 3).assigned(&[(0, &[1, 2, 3])]);
    queries::create_topic(&cluster.bootstrap(), new_topic)?;
    let mut leader = queries::leader(&cluster.bootstrap(), name, 0)?;
    append(&mut leader, name, -1, 10)?;
    cluster.pause(broker(2))?;
    cluster.pause(broker(3))?;
    append(&mut leader, name, 1, 5)?;
    let fetch = |leader: &mut Connection, from| leader.fetch(name, 0, from, FetchLimits::default());
    for from in [10, 12, 15] {
        let actual = fetch(&mut leader, from)?;
        expect("an offset within the log", actual.error, &[code::NONE])?;
        ensure!(
            actual.records.is_empty() && actual.high_watermark == 10,
            "from {from}: {} bytes, watermark {}",
            actual.records.len(),
            actual.high_watermark
        );
    }
    let beyond = fetch(&mut leader, 16)?;
    expect(
        "an offset beyond the log",
        beyond.error,
        &[code::OFFSET_OUT_OF_RANGE],
    )?;
    cluster.resume(broker(2))?;
    cluster.resume(broker(3))?;
    wait::until_equal("the rest is committed", TIMEOUT, 15, || {
        Ok(fetch(&mut leader, 10)?.high_watermark)
    })?;
    queries::wait_for_full_isr(&cluster.bootstrap(), name, TIMEOUT)?;
    Ok(())
}

/// The record count and committed offset for BC-069.
const RECORDS: i64 = 1_000;
const COMMITTED: i64 = 900;
const GROUP: &str = "bc-069-group";
/// Errors that a client retries.
const RETRIABLE: [i16; 7] = [
    code::LEADER_NOT_AVAILABLE,
    code::NOT_LEADER_OR_FOLLOWER,
    code::FENCED_LEADER_EPOCH,
    code::OFFSET_NOT_AVAILABLE,
    code::COORDINATOR_LOAD_IN_PROGRESS,
    code::COORDINATOR_NOT_AVAILABLE,
    code::NOT_COORDINATOR,
];

/// BC-069: during leader and coordinator changes, an offset request returns the correct offset or an error, never a
/// false zero. Kills `kills` brokers in turn.
fn no_false_zero(cluster: &mut Cluster, kills: usize) -> Result<()> {
    let (name, bootstrap) = ("bc-069", cluster.bootstrap());
    let new_topic = NewTopic::new(name, 1, 3).with("min.insync.replicas", "2");
    queries::create_topic(&bootstrap, new_topic)?;
    let mut leader = queries::leader(&bootstrap, name, 0)?;
    for _ in 0..10 {
        append(&mut leader, name, -1, usize::try_from(RECORDS / 10)?)?;
    }
    wait::until("the commit", TIMEOUT, || {
        let (_, address) = queries::coordinator(&bootstrap, GROUP)?;
        let codes = Connection::open(&address)?.commit(GROUP, name, &[(0, COMMITTED)])?;
        ensure!(codes == [code::NONE], "{codes:?}");
        Ok(())
    })?;
    let stop = Arc::new(AtomicBool::new(false));
    let addresses = cluster.brokers().into_iter().map(|id| cluster.address(id));
    let pollers: Vec<JoinHandle<Result<usize>>> = addresses
        .collect::<Result<Vec<_>>>()?
        .into_iter()
        .map(|address| {
            let stop = Arc::clone(&stop);
            std::thread::spawn(move || poll_offsets(&address, name, &stop))
        })
        .collect();
    let killed = kill_in_turn(cluster, name, kills);
    stop.store(true, Ordering::Relaxed);
    let mut correct = 0;
    for poller in pollers {
        correct += poller.join().map_err(|_| anyhow::anyhow!("a watch panicked"))??;
    }
    killed?;
    ensure!(correct >= 100, "only {correct} right answers");
    Ok(())
}

/// Alternately kills the leader and the coordinator.
fn kill_in_turn(cluster: &mut Cluster, name: &str, kills: usize) -> Result<()> {
    for kill in 0..kills {
        let bootstrap = cluster.bootstrap();
        let node = wait::until("whom to kill", TIMEOUT, || match kill % 2 {
            0 => Ok(queries::partitions(&bootstrap, name)?[0].leader),
            _ => Ok(queries::coordinator(&bootstrap, GROUP)?.0),
        })?;
        let killed = NodeId(u32::try_from(node).context("it has none")?);
        cluster.kill(killed)?;
        cluster.start(killed)?;
        cluster.wait_until_serving()?;
        queries::wait_for_full_isr(&bootstrap, name, TIMEOUT)?;
    }
    Ok(())
}

/// Polls one broker until `stop` is set. Returns the number of correct responses.
fn poll_offsets(address: &str, name: &str, stop: &AtomicBool) -> Result<usize> {
    let mut correct = 0;
    let mut check = |what: &str, (error, actual): (i16, i64), expected: i64| -> Result<()> {
        if RETRIABLE.contains(&error) {
            return Ok(());
        }
        expect(what, error, &[code::NONE])?;
        ensure!(
            actual == expected,
            "{what} is {actual} instead of {expected}, by {address}"
        );
        correct += 1;
        Ok(())
    };
    while !stop.load(Ordering::Relaxed) {
        wait::sleep(Duration::from_millis(5));
        // A broker that is down, or goes down meanwhile, cannot give a wrong response.
        let Ok(mut connection) = Connection::open(address) else {
            continue;
        };
        for (what, time, expected) in [("the latest", LATEST, RECORDS), ("the earliest", EARLIEST, 0)] {
            if let Ok((error, _, offset)) = connection.list_offset(name, 0, time) {
                check(what, (error, offset), expected)?;
            }
        }
        if let Ok(committed) = connection.committed(GROUP, name, 1) {
            for one in committed {
                check("the committed offset", (one.error, one.offset), COMMITTED)?;
            }
        }
    }
    Ok(correct)
}

/// BC-070: a lookup by time returns the first record, in offset order, at or after that time.
fn list_offsets_by_time(cluster: &Cluster) -> Result<()> {
    let name = "bc-070";
    queries::create_topic(&cluster.bootstrap(), NewTopic::new(name, 1, 1))?;
    let mut leader = queries::leader(&cluster.bootstrap(), name, 0)?;
    for time in [0, 145] {
        let actual = leader.list_offset(name, 0, time)?;
        ensure!(
            actual == (code::NONE, -1, -1),
            "{time} of an empty partition: {actual:?}"
        );
    }
    let times: Vec<i64> = (100..200).step_by(10).collect();
    for times in [&times[..], &[150, 120]] {
        let mut batch = Batch::new(&vec![&b"timed"[..]; times.len()]);
        batch.base_timestamp = times[0];
        batch.max_timestamp = times.iter().copied().max().context("a time")?;
        for (record, time) in batch.records.iter_mut().zip(times) {
            record.timestamp_delta = time - times[0];
        }
        let actual = leader.produce(name, 0, -1, &batch.bytes())?;
        expect("old records", actual.error, &[code::NONE])?;
    }
    let expected = [
        (0, (100, 0)),
        (145, (150, 5)),
        (150, (150, 5)),
        (151, (160, 6)),
        (191, (-1, -1)),
        (LATEST, (-1, 12)),
        (EARLIEST, (-1, 0)),
    ];
    for (requested, (time, offset)) in expected {
        let actual = leader.list_offset(name, 0, requested)?;
        ensure!(
            actual == (code::NONE, time, offset),
            "{requested}: {actual:?} instead of time {time} and offset {offset}"
        );
    }
    let (newest, ..) = leader.list_offset(name, 0, MAX_TIMESTAMP)?;
    expect(
        "the newest record, in a version that does not know it",
        newest,
        &[code::UNSUPPORTED_VERSION],
    )?;
    Ok(())
}

/// BC-071: OffsetForLeaderEpoch returns the end of the requested epoch, not the current one.
fn epoch_end_offsets(cluster: &mut Cluster) -> Result<()> {
    let name = "bc-071";
    let bootstrap = cluster.bootstrap();
    queries::create_topic(&bootstrap, NewTopic::new(name, 1, 1).assigned(&[(0, &[1])]))?;
    let mut epochs = Vec::new();
    for records in [10, 10, 5] {
        if !epochs.is_empty() {
            cluster.terminate(broker(1))?;
            cluster.start(broker(1))?;
        }
        let mut leader = queries::leader(&bootstrap, name, 0)?;
        append(&mut leader, name, -1, records)?;
        epochs.push(queries::partitions(&bootstrap, name)?[0].leader_epoch);
    }
    let [first, second, third] = epochs[..] else {
        anyhow::bail!("epochs {epochs:?}")
    };
    ensure!(
        first + 1 < second && second + 1 < third,
        "a leadership that ended and began again has to skip an epoch: {epochs:?}"
    );
    let mut leader = queries::leader(&bootstrap, name, 0)?;
    let expected = [
        (first, (first, 10)),
        (first + 1, (first, 10)),
        (second, (second, 20)),
        (second + 1, (second, 20)),
        (third, (third, 25)),
        (third + 1, (-1, -1)),
    ];
    for (requested, (epoch, end)) in expected {
        let actual = leader.offset_for_leader_epoch(name, 0, third, requested)?;
        ensure!(
            actual == (code::NONE, epoch, end),
            "the end of epoch {requested}: {actual:?} instead of epoch {epoch} at {end}, of {epochs:?}"
        );
    }
    let (older, ..) = leader.offset_for_leader_epoch(name, 0, third - 1, first)?;
    expect("a client that is behind", older, &[code::FENCED_LEADER_EPOCH])?;
    let (newer, ..) = leader.offset_for_leader_epoch(name, 0, third + 1, first)?;
    expect("a client that is ahead", newer, &[code::UNKNOWN_LEADER_EPOCH])?;
    Ok(())
}

/// BC-077, without transactions: a consumer reaches the end of its partition, commits it, and resumes there after a
/// broker restart.
#[cfg(feature = "librdkafka")]
fn end_of_partition(cluster: &mut Cluster) -> Result<()> {
    let (name, bootstrap) = ("bc-077", cluster.bootstrap());
    queries::create_topic(&bootstrap, NewTopic::new(name, 1, 1))?;
    append(&mut queries::leader(&bootstrap, name, 0)?, name, -1, 10)?;
    let consumer = |from: Offset| -> Result<BaseConsumer> {
        let consumer: BaseConsumer = ClientConfig::new()
            .set("bootstrap.servers", &bootstrap)
            .set("group.id", "bc-077-group")
            .set("enable.partition.eof", "true")
            .set("enable.auto.commit", "false")
            .set("isolation.level", "read_committed")
            // An out-of-range consumer would restart from the beginning, which the test detects.
            .set("auto.offset.reset", "earliest")
            .create()?;
        let mut assignment = TopicPartitionList::new();
        assignment.add_partition_offset(name, 0, from)?;
        consumer.assign(&assignment)?;
        Ok(consumer)
    };
    let first = consumer(Offset::Beginning)?;
    let read = read_to_end(&first)?;
    ensure!(read == (0..10).collect::<Vec<_>>(), "it read {read:?}");
    let position = first.position()?;
    let at = position.find_partition(name, 0).context("a position")?.offset();
    ensure!(at == Offset::Offset(10), "its position is {at:?}");
    wait::until("the commit", TIMEOUT, || {
        Ok(first.commit(&position, CommitMode::Sync)?)
    })?;
    let (_, _, latest) = queries::leader(&bootstrap, name, 0)?.list_offset(name, 0, LATEST)?;
    ensure!(latest == 10, "the partition ends at {latest}");
    // The list holds partition references that block the client's shutdown.
    drop(position);
    drop(first);

    cluster.kill(broker(1))?;
    cluster.start(broker(1))?;
    cluster.wait_until_serving()?;
    let second = consumer(Offset::Stored)?;
    let again = read_to_end(&second)?;
    ensure!(again.is_empty(), "it read {again:?} again");
    append(&mut queries::leader(&bootstrap, name, 0)?, name, -1, 1)?;
    let rest = read_to_end(&second)?;
    ensure!(rest == [10], "it read {rest:?} instead of record 10");
    Ok(())
}

/// Reads until the client reports the end of the partition. Returns the offsets read.
#[cfg(feature = "librdkafka")]
fn read_to_end(consumer: &BaseConsumer) -> Result<Vec<i64>> {
    let mut read = Vec::new();
    wait::until("the end of the partition", TIMEOUT, || {
        loop {
            match consumer.poll(Duration::from_millis(100)) {
                Some(Ok(message)) => read.push(message.offset()),
                Some(Err(KafkaError::PartitionEOF(_))) => return Ok(()),
                // The client reports a temporarily unavailable broker this way.
                Some(Err(other)) => anyhow::bail!("{other}"),
                None => anyhow::bail!("nothing yet, {} records read", read.len()),
            }
        }
    })?;
    Ok(read)
}

#[test]
#[cfg(feature = "librdkafka")]
fn timestamp_epoch_and_end_lookups_return_the_right_offset() {
    let mut cluster = Cluster::builder()
        .set("offsets.topic.replication.factor", 1)
        .set("group.initial.rebalance.delay.ms", 100)
        .start()
        .unwrap();
    list_offsets_by_time(&cluster).unwrap();
    epoch_end_offsets(&mut cluster).unwrap();
    end_of_partition(&mut cluster).unwrap();
}

#[test]
fn offsets_are_never_transiently_wrong_or_out_of_range() {
    let mut cluster = Cluster::builder().controllers(3).brokers(3).start().unwrap();
    fetch_above_high_watermark(&mut cluster).unwrap();
    no_false_zero(&mut cluster, 4).unwrap();
}
