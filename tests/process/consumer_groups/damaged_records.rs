//! Records in `__consumer_offsets` that a coordinator cannot load: who is affected, what `status` reports, and the repair.
#![cfg(feature = "ci")]

use std::fs;
use std::time::Duration;

use harness::cluster::{Cluster, broker};
use harness::findings::Views;
use harness::orders::brokers;
use harness::raw::Connection;
use harness::raw::batch::with_length_and_crc;
use harness::{clients, http_probe, queries, wait};
use wire::ErrorCode;
use wire::batch::Batches;

use crate::cli::fixture::wait_for;

const TIMEOUT: Duration = Duration::from_secs(30);
/// Each group commits once, so that its position here is the offset of its record.
const GROUPS: [&str; 3] = ["before", "damaged", "after"];
const COMMITTED: i64 = 7;

/// Starts a broker, and restarts it after `damage` has changed the batch of the group `damaged`.
fn start_with_damage(damage: fn(Vec<u8>) -> Vec<u8>) -> Cluster {
    // A startup reads the batches after the last index entry, and would truncate the log at a damaged header.
    let mut cluster = brokers(1).set("log.index.interval.bytes", 1).start().unwrap();
    cluster.expect_in_logs("coordinator::load: cannot");
    cluster.expect_in_logs("cannot repair a log");
    clients::millrace(&cluster.bootstrap(), "topic create t").unwrap();
    for group in GROUPS {
        let mut coordinator = queries::loaded_coordinator(&cluster.bootstrap(), group).unwrap();
        assert_eq!(coordinator.commit(group, "t", &[(0, COMMITTED)]).unwrap(), [0]);
    }
    cluster.terminate(broker(1)).unwrap();

    let data_dir = cluster.data_dir(broker(1)).unwrap();
    let segment = data_dir.join("__consumer_offsets-0/00000000000000000000.log");
    let batches = Batches::new(fs::read(&segment).unwrap().into());
    let mut batches: Vec<_> = batches.map(|batch| batch.unwrap().bytes.to_vec()).collect();
    batches[1] = damage(batches[1].clone());
    fs::write(&segment, batches.concat()).unwrap();
    cluster.start(broker(1)).unwrap();
    cluster
}

/// Gives the value a version that no release knows, and leaves the checksum as it is.
fn raise_value_version(mut batch: Vec<u8>) -> Vec<u8> {
    let end_of_key = b"damaged\0\x01t\0\0\0\0";
    let position = batch
        .windows(end_of_key.len())
        .position(|bytes| bytes == end_of_key);
    // The length of the value takes one byte.
    batch[position.unwrap() + end_of_key.len() + 1] = 0x7f;
    batch
}

#[track_caller]
fn wait_for_offset(cluster: &Cluster, group: &str, error: ErrorCode, offset: i64) {
    let committed = || {
        let found = Connection::open(&cluster.bootstrap())?.committed(group, "t", 1)?;
        Ok((found[0].error, found[0].offset))
    };
    wait::until_equal(group, TIMEOUT, (error.0, offset), committed).unwrap();
}

/// Follows the last resort of the finding, and checks that only the damaged record is lost.
fn repair(cluster: &mut Cluster) {
    let views = Views::open(cluster).unwrap();
    let step = views.agree_on("coordinator-record-damaged").unwrap().step(1);
    assert!(step.gives_up_data);
    views.follow(&step, "").unwrap();
    cluster.terminate(broker(1)).unwrap();
    cluster.start(broker(1)).unwrap();

    wait_for_offset(cluster, "before", ErrorCode::NONE, COMMITTED);
    wait_for_offset(cluster, "damaged", ErrorCode::NONE, -1);
    wait_for_offset(cluster, "after", ErrorCode::NONE, COMMITTED);
}

/// Removes the damaged bytes, which a coordinator has only skipped.
fn skip_loss(cluster: &Cluster) {
    wait_for(cluster, "status --check", 1, &["loss skip __consumer_offsets-0"]);
    clients::millrace(&cluster.bootstrap(), "loss skip __consumer_offsets-0 --execute").unwrap();
    wait_for(cluster, "status --check", 0, &[]);
}

#[test]
fn an_undecodable_record_stops_only_its_group() {
    let mut cluster = start_with_damage(|batch| with_length_and_crc(raise_value_version(batch)));

    wait_for_offset(&cluster, "before", ErrorCode::NONE, COMMITTED);
    wait_for_offset(&cluster, "after", ErrorCode::NONE, COMMITTED);
    wait_for_offset(&cluster, "damaged", ErrorCode::COORDINATOR_NOT_AVAILABLE, -1);
    wait_for(
        &cluster,
        "status --check",
        1,
        &["damaged", "__consumer_offsets-0:1"],
    );
    wait_for(&cluster, "explain group damaged", 0, &["__consumer_offsets-0:1"]);

    repair(&mut cluster);
    wait_for(&cluster, "status --check", 0, &[]);
}

#[test]
fn a_wrong_checksum_stops_the_partition_until_the_record_is_discarded() {
    let mut cluster = start_with_damage(raise_value_version);

    wait_for(&cluster, "status --check", 1, &["__consumer_offsets-0:1"]);
    wait_for(
        &cluster,
        "explain partition __consumer_offsets-0",
        0,
        &["__consumer_offsets-0:1"],
    );
    wait_for(
        &cluster,
        "group list",
        1,
        &["may be incomplete", "__consumer_offsets-0"],
    );
    let probe = http_probe::ready(&cluster.metrics_address(broker(1)).unwrap());
    let refusal = format!("{:#}", probe.unwrap_err());
    assert!(refusal.contains("__consumer_offsets-0 at offset 1"), "{refusal}");

    repair(&mut cluster);
    skip_loss(&cluster);
}

/// The checksum does not cover the length.
#[test]
fn a_damaged_batch_length_costs_only_its_own_record() {
    let mut cluster = start_with_damage(|mut batch| {
        batch[11] += 16;
        batch
    });
    wait_for(&cluster, "status --check", 1, &["__consumer_offsets-0:1"]);

    repair(&mut cluster);
    skip_loss(&cluster);
}

#[test]
fn a_damaged_base_offset_is_repaired_without_a_loss() {
    let cluster = start_with_damage(|mut batch| {
        batch[5] ^= 0x10;
        batch
    });

    for group in GROUPS {
        wait_for_offset(&cluster, group, ErrorCode::NONE, COMMITTED);
    }
    wait_for(&cluster, "status --check", 0, &[]);
}
