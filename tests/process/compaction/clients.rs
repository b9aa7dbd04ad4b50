//! Every client reads a compacted log that has batches without records at its start, in its middle and at its end.
#![cfg(feature = "nightly")]

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Result;
use harness::tools::consumers::{ConsumerKind, ConsumerProcess, Subscription};
use harness::tools::load::keyed::{KeyValue, KeyedProducer, read};
use harness::{TIMEOUT, queries, wait};

use super::fixture::{compacted_topic, fast_cleaner};
use crate::report::Report;

const TOPIC: &str = "prices";
const CLIENTS: [ConsumerKind; 7] = [
    ConsumerKind::Console,
    ConsumerKind::Kcat,
    ConsumerKind::KafkaPython,
    ConsumerKind::OldKafkaPython,
    ConsumerKind::AioKafka,
    ConsumerKind::FranzGo,
    ConsumerKind::KafkaGo,
];

pub fn checks(report: &mut Report) {
    for kind in CLIENTS {
        report.check(&format!("read by {}", kind.name()), || reads_compacted_log(kind));
    }
}

fn pair(key: &str, number: usize) -> KeyValue {
    (key.to_owned(), Some(format!("1:{number}:x")))
}

/// Writes a log of which only records 7, 15 and 20 remain, and waits until it is compacted.
fn write_compacted_log(bootstrap: &str) -> Result<()> {
    queries::create_topic(
        bootstrap,
        compacted_topic(TOPIC, 1, 1).with("delete.retention.ms", "100"),
    )?;
    for (key, numbers) in [("first", 0..8), ("second", 8..16)] {
        let producer = KeyedProducer::new(bootstrap, &[])?;
        for number in numbers {
            producer.write(TOPIC, [pair(key, number)])?;
        }
    }
    let transactional = KeyedProducer::new(bootstrap, &[("transactional.id", "pricing")])?;
    transactional.write_in_txn(TOPIC, [pair("third", 19)], true)?;
    KeyedProducer::new(bootstrap, &[])?.write(TOPIC, [pair("third", 20)])?;
    transactional.write_in_txn(TOPIC, [pair("aborted", 21)], false)?;
    let deleting = KeyedProducer::new(bootstrap, &[])?;
    deleting.write(TOPIC, [pair("deleted", 22)])?;
    deleting.write(TOPIC, [("deleted".to_owned(), None)])?;
    wait::until_equal("the records after compaction", TIMEOUT, 3, || {
        Ok(read(bootstrap, TOPIC, 1)?.len())
    })
}

fn reads_compacted_log(kind: ConsumerKind) -> Result<String> {
    let cluster = fast_cleaner()
        .set("offsets.topic.replication.factor", 1)
        .set("transaction.state.log.replication.factor", 1)
        .set("transaction.state.log.min.isr", 1)
        .set("group.initial.rebalance.delay.ms", 0)
        .start()?;
    let bootstrap = &cluster.bootstrap();
    write_compacted_log(bootstrap)?;
    let subscription = Subscription {
        bootstrap,
        topic: TOPIC,
        group: "readers",
        output_dir: cluster.dir(),
    };
    let mut consumer = ConsumerProcess::start(kind, subscription, 0)?;
    let mut expect = |numbers: &[usize]| {
        wait::until_equal(
            "the values read",
            TIMEOUT,
            BTreeSet::from_iter(numbers.iter().copied()),
            || {
                consumer.ensure_running()?;
                consumer.read()
            },
        )
    };
    expect(&[7, 15, 20])?;
    // Meanwhile the consumer fetches at the empty batches that end the log.
    wait::sleep(Duration::from_secs(2));
    KeyedProducer::new(bootstrap, &[])?.write(TOPIC, [pair("later", 30)])?;
    expect(&[7, 15, 20, 30])?;
    Ok("read every record, and the next one after an empty tail".to_owned())
}
