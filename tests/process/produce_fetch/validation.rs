//! Produce validation scenarios: BC-056 to BC-061, BC-063.
#![cfg(feature = "ci")]

use std::time::Duration;

use anyhow::{Result, ensure};
use harness::cluster::{Cluster, NodeId};
use harness::error_codes::expect;
use harness::raw::batch::{decode_records, now_ms};
use harness::raw::requests::FetchLimits;
use harness::raw::{Batch, Connection, NewTopic, RawResponse, code};
use harness::{queries, wait};

use super::fetch_limits;
use super::fixture::{end_offset, topic_with_leader};

/// Batch attribute bits.
const LOG_APPEND_TIME: i16 = 8;
const TRANSACTIONAL: i16 = 16;
const CONTROL: i16 = 32;

/// The position of the max timestamp in a batch.
const MAX_TIMESTAMP: std::ops::Range<usize> = 35..43;

/// BC-056: a batch header whose record count does not match the body.
pub fn wrong_record_counts(cluster: &Cluster) -> Result<String> {
    let name = "bc-056";
    let mut leader = topic_with_leader(cluster, name, &[])?;
    let valid = Batch::new(&[b"one", b"two", b"three"]);
    let invalid = [
        (
            "count 5 over 3 records",
            Batch {
                count: 5,
                last_offset_delta: 4,
                ..valid.clone()
            },
        ),
        (
            "last offset delta 9",
            Batch {
                last_offset_delta: 9,
                ..valid.clone()
            },
        ),
        (
            "count 0",
            Batch {
                count: 0,
                ..valid.clone()
            },
        ),
        (
            "last offset delta -1",
            Batch {
                last_offset_delta: -1,
                ..valid.clone()
            },
        ),
    ];
    for (what, batch) in &invalid {
        let actual = leader.produce(name, 0, -1, &batch.bytes())?;
        expect(what, actual.error, &[code::INVALID_RECORD])?;
        ensure!(end_offset(&mut leader, name)? == 0, "{what}: the log end moved");
    }
    let mut shuffled = valid.clone();
    shuffled.records[1].offset_delta = 2;
    shuffled.records[2].offset_delta = 1;
    let actual = leader.produce(name, 0, -1, &shuffled.bytes())?;
    expect(
        "offset deltas 0, 2, 1",
        actual.error,
        &[code::INVALID_RECORD, code::NONE],
    )?;
    let before = end_offset(&mut leader, name)?;
    let next = leader.produce(name, 0, -1, &valid.bytes())?;
    expect("the next honest batch", next.error, &[code::NONE])?;
    ensure!(
        next.base_offset == before,
        "it got offset {} after a log end of {before}",
        next.base_offset
    );
    Ok(format!(
        "{} false headers refused, next offset {before}",
        invalid.len()
    ))
}

/// BC-057: batch fields that only brokers may set.
pub fn broker_only_fields(cluster: &Cluster) -> Result<String> {
    let name = "bc-057";
    let mut leader = topic_with_leader(cluster, name, &[])?;
    let valid = Batch::new(&[b"one"]);
    let mut old = valid.bytes();
    old[16] = 1;
    let forged = [
        (
            "a control batch",
            Batch {
                attributes: CONTROL,
                ..valid.clone()
            }
            .bytes(),
        ),
        (
            "base offset 100",
            Batch {
                base_offset: 100,
                ..valid.clone()
            }
            .bytes(),
        ),
        (
            "a producer id without a sequence",
            valid.clone().with_producer(5, 0, -1).bytes(),
        ),
        ("two batches", [valid.bytes(), valid.bytes()].concat()),
        ("magic 1", old),
        ("no records", Vec::new()),
    ];
    for (what, bytes) in &forged {
        let good = valid.bytes();
        let both = leader.produce_many(-1, &[(name, 0, bytes), (name, 1, &good)])?;
        ensure!(both.len() == 2, "{what}: {} answers", both.len());
        expect(what, both[0].error, &[code::INVALID_RECORD])?;
        expect(
            &format!("the other partition, beside {what}"),
            both[1].error,
            &[code::NONE],
        )?;
    }
    let transactional = Batch {
        attributes: TRANSACTIONAL,
        ..valid.clone()
    }
    .with_producer(5, 0, 0)
    .bytes();
    let good = valid.bytes();
    let both = leader.produce_many(-1, &[(name, 0, &transactional), (name, 1, &good)])?;
    for response in &both {
        let what = "the transactional bit without a transactional id";
        expect(
            what,
            response.error,
            &[code::TRANSACTIONAL_ID_AUTHORIZATION_FAILED, code::INVALID_RECORD],
        )?;
    }
    ensure!(end_offset(&mut leader, name)? == 0, "something forged was stored");
    Ok(format!(
        "{} forgeries refused, other partitions served",
        forged.len() + 1
    ))
}

/// BC-058: corrupt batches.
pub fn corrupt_batches(cluster: &Cluster) -> Result<String> {
    let name = "bc-058";
    let mut leader = topic_with_leader(cluster, name, &[])?;
    let valid = Batch::new(&[b"precious"]).bytes();
    let damaged = |change: fn(&mut Vec<u8>)| {
        let mut bytes = valid.clone();
        change(&mut bytes);
        bytes
    };
    let rejected = [code::CORRUPT_MESSAGE, code::INVALID_RECORD];
    let flipped = damaged(|bytes| *bytes.iter_mut().rev().nth(3).expect("a batch is long") ^= 4);
    let long = damaged(|bytes| bytes[8..12].copy_from_slice(&4096_i32.to_be_bytes()));
    let short = damaged(|bytes| bytes[8..12].copy_from_slice(&10_i32.to_be_bytes()));
    for (what, bytes) in [
        ("a flipped bit", flipped),
        ("a length beyond", long),
        ("length 10", short),
    ] {
        expect(what, leader.produce(name, 0, -1, &bytes)?.error, &rejected)?;
    }
    ensure!(
        end_offset(&mut leader, name)? == 0,
        "something damaged was stored"
    );
    let epoch = damaged(|bytes| bytes[12] ^= 0x40);
    expect(
        "another leader epoch",
        leader.produce(name, 0, -1, &epoch)?.error,
        &[code::NONE],
    )?;
    let read = decode_records(&leader.fetch(name, 0, 0, FetchLimits::default())?.records)?;
    ensure!(
        read.len() == 1 && read[0].value == b"precious",
        "it came back as {read:?}"
    );
    Ok("3 damages refused, the leader epoch overwritten".to_owned())
}

/// BC-059: a compacted topic rejects the whole batch if a record has no key, and the response identifies that record.
pub fn keyless(cluster: &Cluster) -> Result<String> {
    let name = "bc-059";
    let mut leader = topic_with_leader(cluster, name, &[("cleanup.policy", "compact")])?;
    let mut five = Batch::new(&[b"0", b"1", b"2", b"3", b"4"]);
    for record in &mut five.records {
        record.key = Some(b"key".to_vec());
    }
    five.records[2].key = None;
    let actual = leader.produce(name, 0, -1, &five.bytes())?;
    expect("a record without a key", actual.error, &[code::INVALID_RECORD])?;
    let named: Vec<i32> = actual.record_errors.iter().map(|(index, _)| *index).collect();
    ensure!(named == [2], "it names records {named:?} instead of record 2");
    ensure!(end_offset(&mut leader, name)? == 0, "something was stored");
    five.records[2].key = Some(b"key".to_vec());
    let actual = leader.produce(name, 0, -1, &five.bytes())?;
    expect("the same with five keys", actual.error, &[code::NONE])?;
    Ok("record 2 of 5 named, nothing stored".to_owned())
}

/// BC-060 on one broker: invalid acks values, and a failed produce with acks=0.
pub fn acks_values(cluster: &Cluster) -> Result<String> {
    let name = "bc-060";
    let mut leader = topic_with_leader(cluster, name, &[])?;
    let valid = Batch::new(&[b"one"]).bytes();
    for acks in [2, -2] {
        let actual = leader.produce(name, 0, acks, &valid)?;
        expect(
            &format!("acks={acks}"),
            actual.error,
            &[code::INVALID_REQUIRED_ACKS],
        )?;
    }
    let mut corrupt = valid.clone();
    *corrupt.last_mut().expect("a batch is long") ^= 1;
    for (what, topic, bytes) in [
        ("an unknown topic", "bc-060-none", &valid),
        ("a corrupt batch", name, &corrupt),
    ] {
        let mut connection = queries::leader(&cluster.bootstrap(), name, 0)?;
        connection.send_produce(topic, 0, 0, bytes)?;
        let actual = connection.receive()?;
        ensure!(
            actual == RawResponse::Closed,
            "acks=0 to {what}: {actual:?} instead of a closed connection"
        );
    }
    leader.send_produce(name, 0, 0, &valid)?;
    leader.set_timeout(Duration::from_millis(500))?;
    ensure!(
        leader.receive()? == RawResponse::TimedOut,
        "acks=0 got a response"
    );
    wait::until_equal("the record sent with acks=0", Duration::from_secs(60), 1, || {
        end_offset(&mut leader, name)
    })?;
    Ok("acks 2 and −2 refused; a failing acks=0 closes".to_owned())
}

/// BC-060 on a replicated partition: the ISR is below the minimum before or after the append.
pub fn below_min_isr(cluster: &mut Cluster) -> Result<String> {
    let name = "bc-060-few";
    let new_topic = NewTopic::new(name, 1, 2)
        .assigned(&[(0, &[1, 2])])
        .with("min.insync.replicas", "2");
    queries::create_topic(&cluster.bootstrap(), new_topic)?;
    let valid = Batch::new(&[b"one"]).bytes();
    let mut leader = queries::leader(&cluster.bootstrap(), name, 0)?;
    expect(
        "both in sync",
        leader.produce(name, 0, -1, &valid)?.error,
        &[code::NONE],
    )?;
    let other = queries::partitions(&cluster.bootstrap(), name)?[0]
        .replicas
        .clone();
    let led_by = queries::partitions(&cluster.bootstrap(), name)?[0].leader;
    let follower = other
        .into_iter()
        .find(|id| *id != led_by)
        .map(|id| NodeId(id.cast_unsigned()));
    let follower = follower.ok_or_else(|| anyhow::anyhow!("no follower"))?;

    cluster.pause(follower)?;
    let allowed = [
        code::NOT_ENOUGH_REPLICAS,
        code::NOT_ENOUGH_REPLICAS_AFTER_APPEND,
        code::REQUEST_TIMED_OUT,
    ];
    leader.set_timeout(Duration::from_secs(40))?;
    let after = leader.produce(name, 0, -1, &valid)?.error;
    expect("the follower silent", after, &allowed)?;
    let led_by = NodeId(led_by.cast_unsigned());
    let address = cluster.address(led_by)?;
    wait::until("the silent follower out of sync", Duration::from_secs(60), || {
        let partition = &queries::partitions(&address, name)?[0];
        ensure!(partition.isr.len() == 1, "{partition:?}");
        Ok(())
    })?;
    let mut leader = Connection::open(&address)?;
    let before = leader.produce(name, 0, -1, &valid)?.error;
    expect("one in sync", before, &[code::NOT_ENOUGH_REPLICAS])?;
    cluster.resume(follower)?;
    queries::wait_for_full_isr(&cluster.bootstrap(), name, Duration::from_secs(60))?;
    expect(
        "both in sync again",
        leader.produce(name, 0, -1, &valid)?.error,
        &[code::NONE],
    )?;
    Ok(format!("after the append: error {after}; before it: {before}"))
}

/// BC-061: timestamp validation and LogAppendTime.
pub fn timestamps(cluster: &Cluster) -> Result<String> {
    let name = "bc-061";
    let mut leader = topic_with_leader(cluster, name, &[])?;
    let mut late = Batch::new(&[b"one", b"two", b"three"]);
    late.records[1].timestamp_delta = 2 * 3600 * 1000;
    late.max_timestamp = late.base_timestamp + late.records[1].timestamp_delta;
    let actual = leader.produce(name, 0, -1, &late.bytes())?;
    expect("two hours ahead", actual.error, &[code::INVALID_TIMESTAMP])?;
    let named: Vec<i32> = actual.record_errors.iter().map(|(index, _)| *index).collect();
    ensure!(named == [1], "it names records {named:?} instead of record 1");

    let mut low = Batch::new(&[b"one", b"two"]);
    low.records[1].timestamp_delta = 5_000;
    low.base_timestamp -= 60_000;
    low.max_timestamp = low.base_timestamp;
    let truth = low.base_timestamp + 5_000;
    if leader.produce(name, 0, -1, &low.bytes())?.error == code::NONE {
        let batch = leader.fetch(name, 0, 0, FetchLimits::default())?.records;
        let largest = i64::from_be_bytes(batch[MAX_TIMESTAMP].try_into()?);
        ensure!(
            largest == truth,
            "a false largest timestamp was stored: {largest} instead of {truth}"
        );
    }

    let stamped = "bc-061-stamped";
    let mut leader = topic_with_leader(cluster, stamped, &[("message.timestamp.type", "LogAppendTime")])?;
    let old = Batch {
        base_timestamp: 1,
        max_timestamp: 1,
        ..Batch::new(&[b"one"])
    };
    let actual = leader.produce(stamped, 0, -1, &old.bytes())?;
    expect("LogAppendTime", actual.error, &[code::NONE])?;
    ensure!(
        (now_ms() - actual.log_append_time).abs() < 60_000,
        "stamped {}",
        actual.log_append_time
    );
    let fetched = leader.fetch(stamped, 0, 0, FetchLimits::default())?;
    let kind = i16::from_be_bytes([fetched.records[21], fetched.records[22]]);
    let read = decode_records(&fetched.records)?;
    ensure!(
        kind & LOG_APPEND_TIME != 0 && read[0].timestamp == actual.log_append_time,
        "it carries {read:?}"
    );
    Ok("a late record named, LogAppendTime carried".to_owned())
}

#[test]
fn only_valid_batches_are_stored() {
    let cluster = Cluster::builder().start().unwrap();
    wrong_record_counts(&cluster).unwrap();
    broker_only_fields(&cluster).unwrap();
    corrupt_batches(&cluster).unwrap();
    keyless(&cluster).unwrap();
    acks_values(&cluster).unwrap();
    timestamps(&cluster).unwrap();
    fetch_limits::limits(&cluster).unwrap();
}
