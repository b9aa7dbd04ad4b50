//! A broker under a limit on the size of its files.
#![cfg(feature = "ci")]

use std::process::Command;

use harness::cluster::{Cluster, broker};
use harness::queries;
use harness::raw::{Batch, NewTopic, code};
use wire::ErrorCode;

const LIMIT: &str = "--fsize=1000000";

/// Writes 1.5 MB to `large`, and one record to `small`. Returns the last error codes of both.
fn write_past_the_limit(cluster: &Cluster) -> [i16; 2] {
    [("large", 15), ("small", 1)].map(|(topic, count)| {
        queries::create_topic(&cluster.bootstrap(), NewTopic::new(topic, 1, 1)).unwrap();
        let mut leader = queries::leader(&cluster.bootstrap(), topic, 0).unwrap();
        let batch = Batch::new(&[&vec![b'x'; 100_000]]).bytes();
        let codes: Vec<i16> = (0..count)
            .map(|_| leader.produce(topic, 0, -1, &batch).unwrap().error)
            .collect();
        codes[count - 1]
    })
}

#[test]
fn segments_roll_below_the_limit() {
    let mut cluster = Cluster::builder().prepare().unwrap();
    cluster.set_launcher(broker(1), &["prlimit", LIMIT]).unwrap();
    cluster.start_all().unwrap();

    assert_eq!(write_past_the_limit(&cluster), [code::NONE; 2]);
}

#[test]
fn a_limit_that_is_set_later_fails_only_the_writes_that_reach_it() {
    let cluster = Cluster::builder().start().unwrap();
    queries::create_topic(&cluster.bootstrap(), NewTopic::new("earlier", 1, 1)).unwrap();
    let mut leader = queries::leader(&cluster.bootstrap(), "earlier", 0).unwrap();
    let batch = Batch::new(&[&vec![b'x'; 600_000]]).bytes();
    assert_eq!(
        leader.produce("earlier", 0, -1, &batch).unwrap().error,
        code::NONE
    );
    let pid = format!("--pid={}", cluster.pid(broker(1)).unwrap());
    assert!(
        Command::new("prlimit")
            .args([&pid, LIMIT])
            .status()
            .unwrap()
            .success()
    );

    let rejected = leader.produce("earlier", 0, -1, &batch).unwrap().error;

    assert_eq!(rejected, ErrorCode::KAFKA_STORAGE_ERROR.0);
    assert_eq!(write_past_the_limit(&cluster), [code::NONE; 2]);
}
