//! Fetches with `read_committed`: BC-065.
#![cfg(feature = "ci")]

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Result, anyhow, ensure};
use harness::cluster::{Cluster, NodeId, broker};
use harness::load::transactional::{TxnProducer, TxnVersion};
use harness::orders::{ORDERS, TOPIC, brokers, expect, start_with_topic};
use harness::raw::batch::{decode_records, now_ms};
use harness::raw::transactions::{IsolationLevel, TxnResult};
use harness::raw::{Batch, Connection, NewTopic};
use harness::session::wait_for_values;
use harness::{TIMEOUT, queries, wait};
use wire::ErrorCode;

#[cfg(feature = "librdkafka")]
use super::fixture::expect_read;

/// The size of one aborted transaction entry in a `.txnindex`.
const ENTRY_BYTES: usize = 34;

/// The checked parts of a fetch response.
#[derive(Debug, PartialEq, Eq)]
struct FetchSummary {
    last_stable_offset: i64,
    high_watermark: i64,
    /// Includes markers.
    records: usize,
    /// Producer ids and first offsets.
    aborted: Vec<(i64, i64)>,
}

fn fetch_summary(address: &str, offset: i64, wait_ms: i32) -> Result<FetchSummary> {
    let response = Connection::open(address)?.fetch_committed(ORDERS, offset, wait_ms)?;
    expect("a fetch", response.error_code, &[ErrorCode::NONE])?;
    let aborted = response.aborted_transactions.iter().flatten();
    Ok(FetchSummary {
        last_stable_offset: response.last_stable_offset,
        high_watermark: response.high_watermark,
        records: decode_records(response.records.bytes().map_or(&[], |bytes| bytes))?.len(),
        aborted: aborted
            .map(|transaction| (transaction.producer_id, transaction.first_offset))
            .collect(),
    })
}

/// Waits for the replica to reach the expected high watermark. Its first response from then on must match.
fn expect_fetch(cluster: &Cluster, id: NodeId, expected: &FetchSummary) -> Result<()> {
    let actual = wait::until("the watermark", TIMEOUT, || {
        let actual = fetch_summary(&cluster.address(id)?, 0, 0)?;
        ensure!(
            actual.high_watermark == expected.high_watermark
                && expected.last_stable_offset <= actual.last_stable_offset,
            "{actual:?}"
        );
        Ok(actual)
    })?;
    ensure!(
        actual == *expected,
        "broker {id}: {actual:?} instead of {expected:?}"
    );
    Ok(())
}

fn write_plain(bootstrap: &str, batch: &Batch) -> Result<()> {
    let produced = queries::leader(bootstrap, TOPIC, 0)?.produce(TOPIC, 0, -1, &batch.bytes())?;
    expect("plain records", ErrorCode(produced.error), &[ErrorCode::NONE])
}

/// BC-065: leader and follower serve records up to an open transaction, and list it once it is aborted. Both still do
/// after a kill.
#[cfg(feature = "librdkafka")]
pub fn stops_at_open_transaction() -> Result<String> {
    let selector = "org.apache.kafka.common.replica.RackAwareReplicaSelector";
    let mut cluster = brokers(2).set("replica.selector.class", selector).start()?;
    let (bootstrap, both) = (cluster.bootstrap(), cluster.brokers());
    queries::create_topic(&bootstrap, NewTopic::new(TOPIC, 1, 2).assigned(&[(0, &[1, 2])]))?;
    let mut producer = TxnProducer::start(&bootstrap, "writer", TxnVersion::Second)?;
    write_plain(&bootstrap, &Batch::new(&[b"a", b"b", b"c"]))?;
    producer.write(ORDERS, &["x", "y", "z"])?;
    let (mut later, later_ms) = (Batch::new(&[b"d", b"e"]), now_ms() + 1_000);
    (later.base_timestamp, later.max_timestamp) = (later_ms, later_ms);
    write_plain(&bootstrap, &later)?;

    let open = FetchSummary {
        last_stable_offset: 3,
        high_watermark: 8,
        records: 3,
        aborted: Vec::new(),
    };
    both.iter()
        .try_for_each(|id| expect_fetch(&cluster, *id, &open))?;
    let mut leader = queries::leader(&bootstrap, TOPIC, 0)?;
    let mut listed = |level| {
        anyhow::Ok([
            leader.offset_at(ORDERS, -1, level)?,
            leader.offset_at(ORDERS, later_ms, level)?,
        ])
    };
    let found = [
        listed(IsolationLevel::Committed)?,
        listed(IsolationLevel::Uncommitted)?,
    ];
    ensure!(
        found == [[3, -1], [8, 6]],
        "the end and the offset of a time: {found:?}"
    );

    // The fetch wait exceeds the response timeout, so only the marker can complete it.
    let follower = cluster.address(broker(2))?;
    let waiting = std::thread::spawn(move || fetch_summary(&follower, 3, 600_000));
    producer.end(TxnResult::Abort)?;
    let woken = waiting.join().map_err(|_| anyhow!("the reader panicked"))??;
    let aborted = vec![(producer.identity.producer_id, 3)];
    ensure!(
        woken.records == 6 && woken.aborted == aborted,
        "who waited at the follower got {woken:?}"
    );

    let ended = FetchSummary {
        last_stable_offset: 9,
        high_watermark: 9,
        records: 9,
        aborted,
    };
    producer.wait_for_state("CompleteAbort")?;
    both.iter()
        .try_for_each(|id| expect_fetch(&cluster, *id, &ended))?;
    let found = listed(IsolationLevel::Committed)?;
    ensure!(found == [9, 6], "the end and the offset of a time: {found:?}");
    cluster.restart(broker(1))?;
    cluster.wait_until_serving()?;
    both.iter()
        .try_for_each(|id| expect_fetch(&cluster, *id, &ended))?;
    expect_read(&bootstrap, 1, &["a", "b", "c", "d", "e"])?;
    Ok(
        "3 of 8 records while it is open, 5 after its abort: at leader and follower, and after a kill"
            .to_owned(),
    )
}

fn indexes(dir: &Path) -> Result<Vec<PathBuf>> {
    let files = fs::read_dir(dir)?.flatten().map(|file| file.path());
    Ok(files
        .filter(|path| path.extension().is_some_and(|extension| extension == "txnindex"))
        .collect())
}

/// Consumers never read an aborted record, however the transaction indexes are damaged while the broker is down.
#[cfg(feature = "librdkafka")]
pub fn corrupt_txn_index_is_rebuilt() -> Result<String> {
    type Damage = fn(Vec<u8>) -> Option<Vec<u8>>;
    let damages: [(&str, Damage); 5] = [
        ("deleted", |_| None),
        ("emptied", |_| Some(Vec::new())),
        ("torn", |bytes| Some(bytes[..bytes.len() - 5].to_vec())),
        ("without its last entry", |bytes| {
            Some(bytes[..bytes.len() - ENTRY_BYTES].to_vec())
        }),
        ("with another producer", |mut bytes| {
            bytes[8] ^= 0x40;
            Some(bytes)
        }),
    ];
    let mut cluster = brokers(1).start()?;
    let bootstrap = cluster.bootstrap();
    queries::create_topic(
        &bootstrap,
        NewTopic::new(TOPIC, 1, 1).with("internal.segment.bytes", "1024"),
    )?;
    let mut producer = TxnProducer::start(&bootstrap, "writer", TxnVersion::Second)?;
    for _ in 0..10 {
        for (value, end) in [("committed", TxnResult::Commit), ("aborted", TxnResult::Abort)] {
            producer.write(ORDERS, &[value])?;
            producer.complete(end)?;
        }
    }
    let dir = cluster.data_dir(broker(1))?.join("orders-0");
    for (what, damage) in damages {
        cluster.terminate(broker(1))?;
        let files = indexes(&dir)?;
        ensure!(files.len() >= 3, "before it is {what} there are only {files:?}");
        for file in files {
            match damage(fs::read(&file)?) {
                Some(bytes) => fs::write(&file, bytes)?,
                None => fs::remove_file(&file)?,
            }
        }
        cluster.start_all()?;
        expect_read(&bootstrap, 1, &["committed"; 10]).map_err(|error| error.context(what))?;
    }
    Ok(damages.map(|(what, _)| what).join(", "))
}

#[test]
#[cfg(feature = "librdkafka")]
fn bc_065_read_committed_ends_at_an_open_transaction_at_leader_and_follower() {
    stops_at_open_transaction().unwrap();
}

#[test]
#[cfg(feature = "librdkafka")]
fn missing_or_corrupt_txn_index_is_rebuilt() {
    corrupt_txn_index_is_rebuilt().unwrap();
}

#[test]
fn aborted_and_open_transactions_stay_hidden_after_a_kill() {
    let (mut cluster, bootstrap) = start_with_topic(brokers(1)).unwrap();
    let mut producer = TxnProducer::start(&bootstrap, "billing", TxnVersion::Second).unwrap();
    for (value, result) in [("aborted", TxnResult::Abort), ("committed", TxnResult::Commit)] {
        producer.write(ORDERS, &[value]).unwrap();
        producer.complete(result).unwrap();
    }
    producer.write(ORDERS, &["open"]).unwrap();

    cluster.kill(broker(1)).unwrap();
    cluster.start_all().unwrap();

    wait_for_values(&cluster, "committed\n");
    producer.complete(TxnResult::Commit).unwrap();
    wait_for_values(&cluster, "committed\nopen\n");
}
