//! Lost objects, a replaced store, and the producers of an emptied diskless partition.
#![cfg(feature = "ci")]

use harness::cluster::Cluster;
use harness::diskless::replace_brokers;
use harness::orders::ORDERS;
use harness::raw::code;
use harness::session::wait_for_output;
use harness::tiered::partition::{OffsetSpec, offset};
use harness::{TIMEOUT, queries, wait};
use wire::ErrorCode;

use super::lost_objects::{Loss, LostCluster, RECORDS};
use crate::diskless;
use crate::tiered_storage::fixture::value_lines;

fn find_key(lost: &LostCluster, prefix: &str, suffix: &str) -> String {
    let mut keys = lost.keys().into_iter();
    keys.rfind(|key| key.starts_with(prefix) && key.ends_with(suffix))
        .unwrap()
}

/// `cargo acceptance tiered` does this for every object.
#[test]
fn a_restore_without_one_object_reports_it_and_loses_no_other_record() {
    let mut lost = LostCluster::new().unwrap();
    for (key, loss) in [
        (find_key(&lost, &lost.archive_prefix, ".manifest"), Loss::Damaged),
        (find_key(&lost, &lost.archive_prefix, ".segment"), Loss::Removed),
        (find_key(&lost, "packs/", ""), Loss::Removed),
    ] {
        assert!(lost.check(&key, loss).unwrap(), "{key}");
    }
}

#[test]
fn an_operator_rebuilds_the_identity_and_the_manifests() {
    let mut lost = LostCluster::new().unwrap();
    lost.reset_bucket("identity", Loss::Removed).unwrap();
    let is_archived = |key: &String| key.starts_with(&lost.archive_prefix);
    let first_segment = lost
        .keys()
        .into_iter()
        .find(|key| is_archived(key) && key.ends_with(".segment"));
    let manifests = [
        find_key(&lost, &lost.archive_prefix, ".manifest"),
        lost.last_pack_with_manifests().unwrap(),
    ];
    for key in manifests.iter().chain(&first_segment) {
        std::fs::remove_file(lost.tiered.bucket.file(key)).unwrap();
    }
    let (cli, store) = (lost.tiered.cli.clone(), lost.store_option().unwrap());
    cli.run(&format!("store rebuild-identity {store} --execute"))
        .unwrap();
    lost.restore().unwrap();
    wait_for_output(
        &lost.tiered.cluster,
        "status",
        "millrace store rebuild-manifest archive-0",
    );

    let rebuild = |partition: &str| format!("store rebuild-manifest {partition} {store} --execute");
    cli.expect_exit(
        &rebuild("archive-0"),
        1,
        &["no intact segment has offsets 0 to", "nothing was changed"],
    )
    .unwrap();
    let rebuilt = cli.json(&(rebuild("archive-0") + " --accept-gaps")).unwrap();
    cli.run(&rebuild("orders-0")).unwrap();

    let start = rebuilt["gaps"][0]["end"].as_i64().unwrap();
    let read = || lost.read_from("archive", start);
    wait::until_equal("the intact records", TIMEOUT, (start..RECORDS).collect(), read).unwrap();
    wait::until("the diskless records", TIMEOUT, || lost.read_all("orders")).unwrap();
    wait::until("a healthy status", TIMEOUT, || cli.run("status --check")).unwrap();
}

/// Consumers once waited before the gap, and `status` kept naming the segment.
#[test]
fn consumers_reach_the_end_offset_after_the_last_segments_are_discarded() {
    let mut lost = LostCluster::new().unwrap();
    let last_segment = find_key(&lost, &lost.archive_prefix, ".segment");
    lost.reset_bucket(&last_segment, Loss::Removed).unwrap();
    lost.restore().unwrap();
    wait_for_output(&lost.tiered.cluster, "status", &last_segment);

    let (cli, store) = (&lost.tiered.cli, lost.store_option().unwrap());
    let rebuild = format!("store rebuild-manifest archive-0 {store} --execute --accept-gaps");
    let gap = &cli.json(&rebuild).unwrap()["gaps"][0];

    wait::until("a healthy status", TIMEOUT, || cli.run("status --check")).unwrap();
    let read = cli
        .run("consume archive --from-beginning --exit-at-end --timeout 30")
        .unwrap();
    assert_eq!(gap["end"], RECORDS);
    let intact = gap["start"].as_i64().unwrap();
    assert_eq!(
        read.trim_end(),
        format!("{}{intact} records read", value_lines(0..intact))
    );
}

/// A broker once acknowledged records into the empty directory under a lost mount.
#[test]
fn nothing_is_acknowledged_into_a_store_that_was_replaced() {
    let tiered = diskless::fixture::start(Cluster::builder().brokers(1), diskless::fixture::UNFLUSHED);
    diskless::fixture::write(&tiered.bootstrap, 0..10);
    let (identity, away) = (
        tiered.bucket.file("identity"),
        tiered.cluster.dir().join("identity"),
    );
    std::fs::copy(&identity, &away).unwrap();
    std::fs::remove_file(&identity).unwrap();

    let (_, mut leader) = diskless::fixture::leader(&tiered);
    assert_ne!(diskless::fixture::try_write(&mut leader, 10), ErrorCode::NONE);
    wait_for_output(&tiered.cluster, "status", "may have been replaced");

    std::fs::copy(&away, &identity).unwrap();
    diskless::fixture::write(&tiered.bootstrap, 10..30);
}

/// The retry was once written a second time.
#[test]
fn a_diskless_partition_knows_its_producers_after_all_records_are_deleted() {
    let mut tiered = diskless::fixture::start(Cluster::builder().brokers(1), diskless::fixture::UNFLUSHED);
    diskless::fixture::write(&tiered.bootstrap, 0..20);
    let mut leader = queries::leader(&tiered.bootstrap, "orders", 0).unwrap();
    assert_eq!(leader.delete_records("orders", 0, 20).unwrap().0, code::NONE);
    wait::until_equal("the pointer", TIMEOUT, Some(20), || {
        Ok(tiered.cli.json("topic describe orders")?[0]["tiers"][0]["remote_end_offset"].as_i64())
    })
    .unwrap();

    replace_brokers(&mut tiered.cluster).unwrap();
    diskless::fixture::write(&tiered.bootstrap, 10..20);

    assert_eq!(offset(&tiered.bootstrap, ORDERS, OffsetSpec::Latest).unwrap(), 20);
}
