//! Kills processes under idempotent load and checks the result with the oracle.
#![cfg(all(feature = "ci", feature = "librdkafka"))]

use harness::cluster::{Cluster, broker};
use harness::raw::NewTopic;
use harness::tools::load::{Load, LoadConfig, SendHistory, TailReader, read_all};
use harness::{TIMEOUT, queries};
use oracle::{History, Read, Reader, Verdict, check};

fn start() -> (Cluster, String) {
    let cluster = Cluster::builder().controllers(3).brokers(3).start().unwrap();
    let bootstrap = cluster.bootstrap();
    let topic = NewTopic::new("orders", 6, 3).with("min.insync.replicas", "2");
    queries::create_topic(&bootstrap, topic).unwrap();
    (cluster, bootstrap)
}

/// Reads the whole topic, and checks it and the earlier `reads` against what was written.
fn verify(bootstrap: &str, written: SendHistory, mut reads: Vec<Read>) -> Verdict {
    reads.extend(read_all(bootstrap, "orders", 6, Reader(2), TIMEOUT).unwrap());
    let verdict = check(&History {
        sends: written.sends,
        reads,
        complete: [Reader(2)].into(),
        ..History::default()
    });
    assert!(verdict.is_valid(), "{verdict}\n{:?}", written.errors);
    verdict
}

#[test]
fn killing_a_broker_loses_and_duplicates_nothing() {
    let (mut cluster, bootstrap) = start();
    let tail = TailReader::start(&bootstrap, "orders", 6, Reader(1)).unwrap();
    let load = Load::start(LoadConfig::new(&bootstrap, "orders", 6)).unwrap();
    load.wait_for_more(2_000, TIMEOUT).unwrap();

    cluster.kill(broker(2)).unwrap();
    load.wait_for_more(6_000, TIMEOUT).unwrap();
    cluster.start(broker(2)).unwrap();
    queries::wait_for_full_isr(&bootstrap, "orders", TIMEOUT).unwrap();
    load.wait_for_more(1_000, TIMEOUT).unwrap();

    let written = load.finish().unwrap();
    let verdict = verify(&bootstrap, written, tail.finish().unwrap());
    assert!(verdict.acknowledged >= 9_000, "{verdict}");
}

#[test]
fn killing_every_node_loses_nothing() {
    let (mut cluster, bootstrap) = start();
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

    verify(&bootstrap, load.finish().unwrap(), Vec::new());
}
