//! A planned move needs no seal, and keeps the records and the producer state.
#![cfg(feature = "ci")]

use harness::cluster::broker;
use harness::orders::brokers;
use harness::tiered::TieredCluster;
use harness::{TIMEOUT, wait};

use super::fixture::{UNFLUSHED, leader, start, write};
use crate::tiered_storage::fixture::fetch;

fn seals(tiered: &TieredCluster) -> usize {
    let keys = tiered.bucket.list("wal/").unwrap();
    let is_seal = |key: &&String| {
        tiered
            .bucket
            .file(key)
            .metadata()
            .is_ok_and(|file| file.len() == 0)
    };
    keys.iter().filter(is_seal).count()
}

#[test]
fn a_reassignment_a_shutdown_and_a_drain_hand_the_partition_over() {
    let mut tiered = start(brokers(3), UNFLUSHED);
    write(&tiered.bootstrap, 0..20);
    wait::until("every broker has tested its store", TIMEOUT, || {
        tiered.cli.run("roll check")
    })
    .unwrap();
    let target = if leader(&tiered).0 == broker(1) { 2 } else { 1 };

    tiered
        .cli
        .run(&format!("partition move orders-0 --to {target}"))
        .unwrap();
    // The last batch is a duplicate, which the new leader must recognise.
    write(&tiered.bootstrap, 10..30);
    assert_eq!(leader(&tiered).0, broker(target));

    assert!(tiered.cluster.terminate(broker(target)).unwrap().success());
    write(&tiered.bootstrap, 20..40);

    let drained = (1..=3).find(|id| broker(*id) == leader(&tiered).0).unwrap();
    let output = tiered.cli.run(&format!("broker drain {drained}")).unwrap();
    assert!(output.contains("1 partition moved"), "{output}");
    tiered.cluster.terminate(broker(drained)).unwrap();
    write(&tiered.bootstrap, 30..50);

    assert_eq!(fetch(&tiered, "orders", 49).unwrap().high_watermark, 50);
    assert_eq!(seals(&tiered), 0);
}

#[test]
fn no_command_moves_a_partition_while_a_roll_would_wait_for_the_store() {
    let tiered = start(brokers(2), UNFLUSHED);
    write(&tiered.bootstrap, 0..20);
    let (from, to) = if leader(&tiered).0 == broker(1) {
        (1, 2)
    } else {
        (2, 1)
    };
    let identity = tiered.bucket.file("identity");
    std::fs::rename(&identity, identity.with_extension("away")).unwrap();
    let objection = ["no other broker can use the object store"];
    wait::until("the roll waits", TIMEOUT, || {
        tiered.cli.expect_exit(
            &format!("roll check {from}"),
            3,
            &["cannot read the object store"],
        )
    })
    .unwrap();

    for line in [
        format!("broker drain {from} --dry-run"),
        format!("broker drain {from}"),
        format!("broker maintenance on {from}"),
        format!("partition move orders-0 --to {to}"),
    ] {
        tiered.cli.expect_exit(&line, 1, &objection).unwrap();
    }

    assert_eq!(leader(&tiered).0, broker(from));
}
