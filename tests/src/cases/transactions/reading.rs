//! What `read_committed` is given: BC-065.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Result, anyhow, ensure};
use wire::ErrorCode;

use super::{LIMIT, ORDERS, TOPIC, brokers, expect, expect_read};
use crate::cluster::{Cluster, NodeId, broker};
use crate::load::transactional::{Producer, Protocol};
use crate::raw::Connection;
use crate::raw::batch::{Batch, now_ms, stored};
use crate::raw::requests::NewTopic;
use crate::raw::transactions::{End, Isolation};
use crate::{ask, wait};

/// Bytes of one aborted transaction in a `.txnindex`.
const ENTRY_BYTES: usize = 34;

/// What a fetch is told.
#[derive(Debug, PartialEq, Eq)]
struct Served {
    stable: i64,
    watermark: i64,
    /// With markers.
    records: usize,
    /// Producer ids and first offsets.
    aborted: Vec<(i64, i64)>,
}

fn served(address: &str, offset: i64, wait_ms: i32) -> Result<Served> {
    let told = Connection::open(address)?.fetch_committed(ORDERS, offset, wait_ms)?;
    expect("a fetch", told.error_code, &[ErrorCode::NONE])?;
    let aborted = told.aborted_transactions.iter().flatten();
    Ok(Served {
        stable: told.last_stable_offset,
        watermark: told.high_watermark,
        records: stored(told.records.bytes().map_or(&[], |bytes| bytes))?.len(),
        aborted: aborted.map(|it| (it.producer_id, it.first_offset)).collect(),
    })
}

/// The first answer of a replica that has this watermark must be the right one.
fn expect_served(cluster: &Cluster, id: NodeId, wanted: &Served) -> Result<()> {
    let got = wait::until("the watermark", LIMIT, || {
        let got = served(&cluster.address(id)?, 0, 0)?;
        ensure!(
            got.watermark == wanted.watermark && wanted.stable <= got.stable,
            "{got:?}"
        );
        Ok(got)
    })?;
    ensure!(got == *wanted, "broker {id}: {got:?} instead of {wanted:?}");
    Ok(())
}

fn write_plain(bootstrap: &str, batch: &Batch) -> Result<()> {
    let produced = ask::leader(bootstrap, TOPIC, 0)?.produce(TOPIC, 0, -1, &batch.bytes())?;
    expect("plain records", ErrorCode(produced.error), &[ErrorCode::NONE])
}

/// BC-065: leader and follower serve up to an open transaction, and name it once it is aborted; so do both after a kill.
pub fn ends_at_an_open_transaction() -> Result<String> {
    let selector = "org.apache.kafka.common.replica.RackAwareReplicaSelector";
    let mut cluster = brokers(2).set("replica.selector.class", selector).start()?;
    let (bootstrap, both) = (cluster.bootstrap(), cluster.brokers());
    ask::create(&bootstrap, NewTopic::new(TOPIC, 1, 2).on(&[(0, &[1, 2])]))?;
    let mut producer = Producer::start(&bootstrap, "writer", Protocol::Second)?;
    write_plain(&bootstrap, &Batch::of(&[b"a", b"b", b"c"]))?;
    producer.write(ORDERS, &["x", "y", "z"])?;
    let (mut later, later_ms) = (Batch::of(&[b"d", b"e"]), now_ms() + 1_000);
    (later.base_timestamp, later.max_timestamp) = (later_ms, later_ms);
    write_plain(&bootstrap, &later)?;

    let open = Served {
        stable: 3,
        watermark: 8,
        records: 3,
        aborted: Vec::new(),
    };
    both.iter()
        .try_for_each(|id| expect_served(&cluster, *id, &open))?;
    let mut leader = ask::leader(&bootstrap, TOPIC, 0)?;
    let mut listed = |level| {
        anyhow::Ok([
            leader.offset_at(ORDERS, -1, level)?,
            leader.offset_at(ORDERS, later_ms, level)?,
        ])
    };
    let found = [listed(Isolation::Committed)?, listed(Isolation::Uncommitted)?];
    ensure!(
        found == [[3, -1], [8, 6]],
        "the end and the offset of a time: {found:?}"
    );

    // Its wait is longer than that for any answer: only the marker can end it.
    let follower = cluster.address(broker(2))?;
    let waiting = std::thread::spawn(move || served(&follower, 3, 600_000));
    producer.end(End::Abort)?;
    let woken = waiting.join().map_err(|_| anyhow!("the reader panicked"))??;
    let aborted = vec![(producer.who.id, 3)];
    ensure!(
        woken.records == 6 && woken.aborted == aborted,
        "who waited at the follower got {woken:?}"
    );

    let ended = Served {
        stable: 9,
        watermark: 9,
        records: 9,
        aborted,
    };
    producer.until_it_is("CompleteAbort")?;
    both.iter()
        .try_for_each(|id| expect_served(&cluster, *id, &ended))?;
    let found = listed(Isolation::Committed)?;
    ensure!(found == [9, 6], "the end and the offset of a time: {found:?}");
    cluster.restart(broker(1))?;
    cluster.wait_until_serving()?;
    both.iter()
        .try_for_each(|id| expect_served(&cluster, *id, &ended))?;
    expect_read(&bootstrap, 1, &["a", "b", "c", "d", "e"])?;
    Ok(
        "3 of 8 records while it is open, 5 after its abort: at leader and follower, and after a kill"
            .to_owned(),
    )
}

fn indexes(folder: &Path) -> Result<Vec<PathBuf>> {
    let files = fs::read_dir(folder)?.flatten().map(|file| file.path());
    Ok(files
        .filter(|path| path.extension().is_some_and(|it| it == "txnindex"))
        .collect())
}

/// Whatever happens to the lists of aborted transactions while the broker is stopped, nobody reads an aborted record.
pub fn damaged_index_is_made_anew() -> Result<String> {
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
    ask::create(
        &bootstrap,
        NewTopic::new(TOPIC, 1, 1).with("internal.segment.bytes", "1024"),
    )?;
    let mut producer = Producer::start(&bootstrap, "writer", Protocol::Second)?;
    for _ in 0..10 {
        for (value, end) in [("committed", End::Commit), ("aborted", End::Abort)] {
            producer.write(ORDERS, &[value])?;
            producer.complete(end)?;
        }
    }
    let folder = cluster.data(broker(1))?.join("orders-0");
    for (what, damage) in damages {
        cluster.term(broker(1))?;
        let files = indexes(&folder)?;
        ensure!(3 <= files.len(), "before it is {what} there are only {files:?}");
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
