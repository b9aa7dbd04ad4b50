//! `millrace metadata restore` with metadata that is older than the remote log.
#![cfg(all(feature = "ci", feature = "librdkafka"))]

use std::path::Path;

use anyhow::{Context, ensure};
use grpc::backup::Backup;
use harness::cluster::{broker, controller};
use harness::orders::{ORDERS, brokers};
use harness::tiered::{TieredCluster, orphans};
use harness::{TIMEOUT, wait};

use super::fixture::{create, on_directory, write, write_remote};
use super::reader::assert_reads;

/// Replaces the controller's disk with an empty one, and restores `backup`.
fn restore(tiered: &mut TieredCluster, backup: &Path) {
    let cluster = &mut tiered.cluster;
    cluster.expect_in_logs("has seen metadata that these controllers do not have");
    cluster.kill_all(&[broker(1), controller(1)]).unwrap();
    cluster.wipe(controller(1)).unwrap();
    cluster.start(controller(1)).unwrap();
    cluster.start(broker(1)).unwrap();
    tiered
        .cli
        .run(&format!("metadata restore {} --execute", backup.display()))
        .unwrap();
    // The broker opens its listener just after it is unfenced.
    tiered.cluster.wait_until_serving().unwrap();
}

#[test]
fn an_older_backup_keeps_the_records_and_topics_that_were_tiered_after_it() {
    let mut tiered = on_directory(brokers(1));
    create(&tiered, "orders", 1, &[1]);
    create(&tiered, "empty", 1, &[1]);
    write_remote(&tiered, ORDERS, 0..30);
    let backup = tiered.back_up_metadata().unwrap();
    create(&tiered, "newer", 1, &[1]);
    write_remote(&tiered, ORDERS, 30..90);
    write_remote(&tiered, ("empty", 0), 0..90);
    write_remote(&tiered, ("newer", 0), 0..90);
    // The manifest that the backup names is deleted by then.
    orphans::wait_for_none(&tiered).unwrap();

    restore(&mut tiered, &backup);

    write_remote(&tiered, ORDERS, 90..100);
    write_remote(&tiered, ("empty", 0), 90..100);
    write(&tiered, ("newer", 0), 90..100);
    orphans::wait_for_none(&tiered).unwrap();
    assert_reads(&tiered, "orders", 0..100);
    assert_reads(&tiered, "empty", 0..100);
    assert_reads(&tiered, "newer", 0..100);
}

#[test]
fn the_metadata_copy_in_the_bucket_restores_every_record() {
    let mut tiered = on_directory(brokers(1));
    create(&tiered, "orders", 1, &[1]);
    write_remote(&tiered, ORDERS, 0..60);
    let copy = wait::until("a copy that has the remote log", TIMEOUT, || {
        let newest = tiered.bucket.list("metadata/")?.pop_last().context("no copy")?;
        let copy = tiered.bucket.read(&newest)?;
        ensure!(
            !Backup::decode(&copy)?.image()?.remote.logs.is_empty(),
            "{newest} is too old"
        );
        Ok(copy)
    });
    let backup = tiered.cluster.dir().join("from-the-bucket");
    std::fs::write(&backup, copy.unwrap()).unwrap();
    write_remote(&tiered, ORDERS, 60..90);

    restore(&mut tiered, &backup);

    write_remote(&tiered, ORDERS, 90..100);
    orphans::wait_for_none(&tiered).unwrap();
    assert_reads(&tiered, "orders", 0..100);
}
