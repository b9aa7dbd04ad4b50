//! Kills processes under idempotent load and checks the result with the oracle.
#![cfg(all(feature = "ci", feature = "librdkafka"))]

use std::time::Duration;

use harness::cluster::{Cluster, broker};
use harness::queries;
use harness::raw::requests::NewTopic;
use harness::tools::load::{Load, LoadConfig, TailReader, read_all};
use oracle::{History, Reader, check};

const TIMEOUT: Duration = Duration::from_secs(60);

#[test]
fn killing_a_broker_loses_and_duplicates_nothing() {
    let mut cluster = Cluster::builder().controllers(3).brokers(3).start().unwrap();
    let bootstrap = cluster.bootstrap();
    queries::create_topic(
        &bootstrap,
        NewTopic::new("orders", 6, 3).with("min.insync.replicas", "2"),
    )
    .unwrap();
    let tail = TailReader::start(&bootstrap, "orders", 6, Reader(1)).unwrap();
    let load = Load::start(LoadConfig::new(&bootstrap, "orders", 6)).unwrap();
    load.wait_for_more(2_000, TIMEOUT).unwrap();

    cluster.kill(broker(2)).unwrap();
    load.wait_for_more(6_000, TIMEOUT).unwrap();
    cluster.start(broker(2)).unwrap();
    queries::wait_for_full_isr(&bootstrap, "orders", TIMEOUT).unwrap();
    load.wait_for_more(1_000, TIMEOUT).unwrap();

    let written = load.finish().unwrap();
    let mut reads = tail.finish().unwrap();
    reads.extend(read_all(&bootstrap, "orders", 6, Reader(2), TIMEOUT).unwrap());
    let history = History {
        sends: written.sends,
        reads,
        complete: [Reader(2)].into(),
        ..History::default()
    };
    let verdict = check(&history);
    assert!(verdict.is_valid(), "{verdict}\n{:?}", written.errors);
    assert!(verdict.acknowledged >= 9_000, "{verdict}");
}

#[test]
fn killing_every_node_loses_nothing() {
    let mut cluster = Cluster::builder().controllers(3).brokers(3).start().unwrap();
    let bootstrap = cluster.bootstrap();
    queries::create_topic(
        &bootstrap,
        NewTopic::new("orders", 6, 3).with("min.insync.replicas", "2"),
    )
    .unwrap();
    // With several batches in flight, librdkafka bumps its epoch when a batch fails only because the previous one did
    // (on a broker that does not lead yet), and resends records that may be in the log already.
    let load = Load::start(LoadConfig {
        settings: vec![("max.in.flight".into(), "1".into())],
        ..LoadConfig::new(&bootstrap, "orders", 6)
    })
    .unwrap();
    load.wait_for_more(4_000, TIMEOUT).unwrap();

    let everything = [cluster.controllers(), cluster.brokers()].concat();
    cluster.kill_all(&everything).unwrap();
    cluster.start_all().unwrap();
    queries::wait_for_full_isr(&bootstrap, "orders", TIMEOUT).unwrap();
    load.wait_for_more(2_000, TIMEOUT).unwrap();

    let written = load.finish().unwrap();
    let reads = read_all(&bootstrap, "orders", 6, Reader(2), TIMEOUT).unwrap();
    let history = History {
        sends: written.sends,
        reads,
        complete: [Reader(2)].into(),
        ..History::default()
    };
    let verdict = check(&history);
    assert!(verdict.is_valid(), "{verdict}\n{:?}", written.errors);
}
