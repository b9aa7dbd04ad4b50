//! The journal of a broker process.
#![cfg(feature = "ci")]

use std::fs::{self, File};
use std::os::unix::fs::symlink;

use harness::clients::millrace;
use harness::cluster::{Cluster, broker};
use harness::queries;
use harness::raw::{Batch, NewTopic};

const SEGMENT: &str = "orders-0/00000000000000000000.log";

/// Writes a record, and returns its offset.
fn produce(cluster: &Cluster) -> i64 {
    queries::append(&cluster.bootstrap(), ("orders", 0), &Batch::new(&[b"a"])).unwrap()
}

#[test]
fn the_journal_starts_with_its_feature_level_restores_a_segment_and_ends_with_a_graceful_shutdown() {
    let builder = Cluster::builder().set("initial.feature.levels", "millrace.version=11");
    let mut cluster = builder.start().unwrap();
    let dir = cluster.data_dir(broker(1)).unwrap();
    let has_journal = || dir.join("0.journal").exists();
    let topic = NewTopic::new("orders", 1, 1).with("flush.messages", "1");
    queries::create_topic(&cluster.bootstrap(), topic).unwrap();
    assert_eq!([(); 3].map(|()| produce(&cluster)), [0, 1, 2]);
    assert!(!has_journal());

    millrace(
        &cluster.bootstrap(),
        "features upgrade --feature millrace.version=12",
    )
    .unwrap();
    while !has_journal() {
        assert!(produce(&cluster) < 10_000, "the broker does not use the journal");
    }
    let synced_bytes = dir.join(SEGMENT).metadata().unwrap().len();
    let last = produce(&cluster);
    cluster.kill(broker(1)).unwrap();
    // A power loss can take the record that only the journal has synced.
    let segment = File::options().write(true).open(dir.join(SEGMENT)).unwrap();
    segment.set_len(synced_bytes).unwrap();
    cluster.start_all().unwrap();

    assert_eq!([(); 2].map(|()| produce(&cluster)), [last + 1, last + 2]);
    assert!(has_journal());
    assert!(cluster.terminate(broker(1)).unwrap().success());
    assert!(!has_journal());
    assert!(cluster.log(broker(1)).unwrap().contains("replaying the journal"));
}

#[test]
fn a_log_behind_a_symbolic_link_does_not_depend_on_the_journal() {
    let mut cluster = Cluster::builder().start().unwrap();
    let dir = cluster.data_dir(broker(1)).unwrap();
    let topic = NewTopic::new("orders", 1, 1).with("flush.messages", "1");
    queries::create_topic(&cluster.bootstrap(), topic).unwrap();
    assert_eq!(produce(&cluster), 0);
    assert!(cluster.terminate(broker(1)).unwrap().success());
    let other_disk = cluster.dir().join("other-disk");
    fs::rename(dir.join("orders-0"), &other_disk).unwrap();
    symlink(&other_disk, dir.join("orders-0")).unwrap();

    cluster.start_all().unwrap();

    assert_eq!([(); 4].map(|()| produce(&cluster)), [1, 2, 3, 4]);
    assert!(!dir.join("0.journal").exists());
}
