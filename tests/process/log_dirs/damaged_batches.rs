//! A batch is damaged on a disk. No consumer gets it, and its replica repairs itself without giving up other records.
#![cfg(all(feature = "ci", feature = "librdkafka"))]

use std::fs::{self, File};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use anyhow::ensure;
use harness::cli::Cli;
use harness::cluster::{Cluster, ClusterBuilder, broker};
use harness::raw::{Batch, NewTopic};
use harness::session::{brokers, wait_for_values};
use harness::tiered::partition::{OffsetSpec, wait_for_offset};
use harness::{TIMEOUT, queries, wait};
use rustix::fs::{Advice, fadvise};

use crate::diskless::fixture as diskless;
use crate::tiered_storage::fixture::{self as tiered, value};
use crate::tiered_storage::reader::assert_reads;

/// They fill four segments of 30 records.
const RECORDS: i64 = 120;

/// Starts a broker for each replica, with the records of `orders`. The first replica leads.
fn with_records(builder: ClusterBuilder, replicas: &[i32], min_isr: &str) -> Cluster {
    let cluster = builder.set("restart.lease.wait.ms", 0).start().unwrap();
    let topic = NewTopic::new("orders", 1, 1).assigned(&[(0, replicas)]);
    let topic = topic.with("internal.segment.bytes", "4096");
    queries::create_topic(&cluster.bootstrap(), topic.with("min.insync.replicas", min_isr)).unwrap();
    for offset in (0..RECORDS).step_by(10) {
        append(&cluster, &tiered::batch(offset));
    }
    cluster
}

fn append(cluster: &Cluster, batch: &Batch) -> i64 {
    let append = || queries::append(&cluster.bootstrap(), ("orders", 0), batch);
    wait::until("a write", TIMEOUT, append).unwrap()
}

fn log_dir(cluster: &Cluster, id: u32) -> PathBuf {
    cluster.data_dir(broker(id)).unwrap().join("orders-0")
}

fn files(dir: &Path, extension: &str) -> Vec<PathBuf> {
    let paths = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    let mut paths: Vec<_> = paths
        .filter(|path| path.extension() == Some(extension.as_ref()))
        .collect();
    paths.sort();
    paths
}

/// Returns the batches of all segments. A segment that a repair has just renamed counts as empty.
fn stored(dir: &Path) -> Vec<u8> {
    let segments = files(dir, "log").into_iter();
    segments
        .flat_map(|path| fs::read(path).unwrap_or_default())
        .collect()
}

/// Returns the segment and the position of this text.
fn find(dir: &Path, text: &str) -> (PathBuf, usize) {
    let found = files(dir, "log").into_iter().find_map(|path| {
        let bytes = fs::read(&path).unwrap();
        let position = bytes
            .windows(text.len())
            .position(|part| part == text.as_bytes())?;
        Some((path, position))
    });
    found.unwrap()
}

/// Changes a byte, and drops the file from the page cache, as if the disk had done it.
fn damage_at(path: &Path, position: usize) {
    let file = File::options().write(true).open(path).unwrap();
    file.write_all_at(b"!", position as u64).unwrap();
    file.sync_all().unwrap();
    fadvise(&file, 0, None, Advice::DontNeed).unwrap();
}

fn damage(dir: &Path, text: &str) {
    let (path, position) = find(dir, text);
    damage_at(&path, position);
}

fn stop(cluster: &mut Cluster, ids: &[u32]) {
    for id in ids {
        assert!(cluster.terminate(broker(*id)).unwrap().success());
    }
}

fn assert_consumers_get_every_record(cluster: &Cluster) {
    let values: String = (0..RECORDS).map(|offset| value(offset) + "\n").collect();
    wait_for_values(cluster, &values);
}

/// Waits until the replicas have these batches and are in the ISR, and asserts that none has given up any.
fn assert_whole(cluster: &Cluster, ids: &[u32], written: &[u8]) {
    for id in ids {
        let dir = log_dir(cluster, *id);
        let is_whole = || {
            ensure!(stored(&dir) == written, "broker {id}");
            Ok(())
        };
        wait::until("a repair", TIMEOUT, is_whole).unwrap();
        assert_eq!(files(&dir, "truncated"), [] as [PathBuf; 0]);
    }
    queries::wait_for_full_isr(&cluster.bootstrap(), "orders", TIMEOUT).unwrap();
    let cli = Cli::for_cluster(cluster).unwrap();
    assert_eq!(cli.json("loss list").unwrap(), serde_json::json!([]));
}

#[test]
fn a_damaged_leader_steps_aside_and_is_repaired() {
    let mut cluster = with_records(brokers(3), &[1, 2, 3], "2");
    let written = stored(&log_dir(&cluster, 1));
    stop(&mut cluster, &[2, 3, 1]);
    damage(&log_dir(&cluster, 1), &value(45));
    cluster.start_all().unwrap();
    queries::wait_for_full_isr(&cluster.bootstrap(), "orders", TIMEOUT).unwrap();
    let cli = Cli::for_cluster(&cluster).unwrap();
    cli.run("partition elect").unwrap();

    assert_consumers_get_every_record(&cluster);

    assert_whole(&cluster, &[1, 2, 3], &written);
    cli.wait_for_output("metadata log", "a replica is damaged")
        .unwrap();
    assert_eq!(
        queries::partitions(&cluster.bootstrap(), "orders").unwrap()[0].leader,
        2
    );
    assert_eq!(
        cluster
            .metric(broker(1), "millrace_broker_repairs_total")
            .unwrap(),
        1.0
    );
}

#[test]
fn two_replicas_that_are_damaged_at_different_offsets_repair_each_other() {
    let cluster = with_records(brokers(2), &[1, 2], "2");
    let written = stored(&log_dir(&cluster, 1));
    damage(&log_dir(&cluster, 1), &value(115));
    damage(&log_dir(&cluster, 2), &value(105));

    Cli::for_cluster(&cluster).unwrap().run("log scrub").unwrap();

    assert_whole(&cluster, &[1, 2], &written);
    assert_consumers_get_every_record(&cluster);
    assert_eq!(append(&cluster, &tiered::batch(RECORDS)), RECORDS);
}

#[test]
fn two_replicas_that_lack_different_segments_repair_each_other() {
    let mut cluster = with_records(brokers(2), &[1, 2], "1");
    let written = stored(&log_dir(&cluster, 1));
    stop(&mut cluster, &[2, 1]);
    fs::remove_file(find(&log_dir(&cluster, 1), &value(75)).0).unwrap();
    fs::remove_file(find(&log_dir(&cluster, 2), &value(35)).0).unwrap();

    cluster.start_all().unwrap();

    assert_whole(&cluster, &[1, 2], &written);
    assert_consumers_get_every_record(&cluster);
}

/// Regression: the repair did without a deleted batch, and the log start offset then fell back below it.
#[test]
fn a_crash_after_a_repair_does_not_bring_deleted_offsets_back_without_their_records() {
    let mut cluster = with_records(brokers(1), &[1], "1");
    let cli = Cli::for_cluster(&cluster).unwrap();
    cli.run("topic delete-records orders --before 20").unwrap();
    damage(&log_dir(&cluster, 1), &value(15));
    cli.run("log scrub").unwrap();

    cluster.kill(broker(1)).unwrap();
    cluster.start_all().unwrap();

    let values: String = (20..RECORDS).map(|offset| value(offset) + "\n").collect();
    wait_for_values(&cluster, &values);
}

#[test]
fn the_scrub_repairs_a_follower_that_nobody_reads() {
    let cluster = with_records(brokers(2).set("log.scrub.interval.ms", 500), &[1, 2], "1");
    let written = stored(&log_dir(&cluster, 1));

    damage(&log_dir(&cluster, 2), &value(15));

    assert_whole(&cluster, &[2], &written);
}

#[test]
fn a_slow_scrub_is_overdue_and_resumes_after_a_restart() {
    let builder = brokers(1).set("log.scrub.interval.ms", 200);
    let mut cluster = with_records(builder.set("log.scrub.io.max.bytes.per.second", 1024), &[1], "1");
    let cli = Cli::for_cluster(&cluster).unwrap();
    cli.wait_for_output("status", "has not checked all logs").unwrap();
    stop(&mut cluster, &[1]);
    let dir = log_dir(&cluster, 1);
    damage(&dir, &value(15));
    let identity = fs::read_to_string(dir.join("partition.metadata")).unwrap();
    let topic = identity.split_whitespace().last().unwrap();
    let checkpoint = dir.with_file_name("scrub-checkpoint");
    let now_ms = harness::raw::batch::now_ms();
    fs::write(
        &checkpoint,
        format!("started {now_ms}\nchecked {now_ms}\nnext {topic} 0 60\n"),
    )
    .unwrap();
    let keys = [
        ("log.scrub.io.max.bytes.per.second", "100000000"),
        ("log.scrub.interval.ms", "3600000"),
    ];
    cluster.configure(broker(1), &keys).unwrap();

    cluster.start_all().unwrap();

    cluster
        .wait_for_log(broker(1), "the scrub has checked every log")
        .unwrap();
    let scrubbed = cluster.metric(broker(1), "millrace_broker_scrubbed_bytes_total");
    assert_eq!(scrubbed.unwrap(), (stored(&dir).len() / 2) as f64);
}

#[test]
fn a_log_that_is_too_damaged_to_open_is_kept_and_copied_again() {
    let mut cluster = with_records(brokers(2), &[1, 2], "1");
    let written = stored(&log_dir(&cluster, 1));
    stop(&mut cluster, &[2]);
    let (segment, position) = find(&log_dir(&cluster, 2), &value(45));
    damage_at(&segment, position);
    fs::remove_file(segment.with_extension("index")).unwrap();

    cluster.start_all().unwrap();

    cluster.wait_for_log(broker(2), "too damaged to open").unwrap();
    queries::wait_for_full_isr(&cluster.bootstrap(), "orders", TIMEOUT).unwrap();
    assert_whole(&cluster, &[2], &written);
    let kept = fs::read_dir(cluster.data_dir(broker(2)).unwrap()).unwrap();
    assert_eq!(
        kept.flatten()
            .filter(|entry| entry.path().to_string_lossy().ends_with("-stray"))
            .count(),
        1
    );
}

#[test]
fn a_compacted_log_is_copied_whole_from_a_replica_that_has_compacted_less() {
    let mut cluster = brokers(2).set("log.cleaner.backoff.ms", 100).prepare().unwrap();
    cluster
        .configure(broker(2), &[("log.cleaner.threads", "0")])
        .unwrap();
    cluster.start_all().unwrap();
    let topic = NewTopic::new("orders", 1, 1).assigned(&[(0, &[1, 2])]);
    let topic = topic
        .with("cleanup.policy", "compact")
        .with("min.cleanable.dirty.ratio", "0.01");
    queries::create_topic(&cluster.bootstrap(), topic.with("internal.segment.bytes", "1024")).unwrap();
    let long = "x".repeat(800);
    // Compaction rewrites the first batch only if it has both records, which a producer does not promise.
    for records in [
        &[("a", "replaced"), ("b", "kept")][..],
        &[("a", &long)],
        &[("c", &long)],
    ] {
        let values: Vec<&[u8]> = records.iter().map(|(_, value)| value.as_bytes()).collect();
        let mut batch = Batch::new(&values);
        for (record, (key, _)) in batch.records.iter_mut().zip(records) {
            record.key = Some(key.as_bytes().to_vec());
        }
        append(&cluster, &batch);
    }
    let compacted = format!("kept\n{long}\n{long}\n");
    wait_for_values(&cluster, &compacted);
    let cli = Cli::for_cluster(&cluster).unwrap();
    cli.run("config set broker:1 log.cleaner.threads=0").unwrap();
    damage(&log_dir(&cluster, 1), "kept");

    cli.run("log scrub").unwrap();

    assert_whole(&cluster, &[1], &stored(&log_dir(&cluster, 2)));
}

#[test]
fn the_only_replica_of_a_tiered_topic_is_repaired_from_the_store() {
    let cluster = tiered::on_directory(brokers(1));
    queries::create_topic(&cluster.bootstrap, tiered::small_segments("orders", 1, &[1])).unwrap();
    tiered::write(&cluster, ("orders", 0), 0..RECORDS);
    wait_for_offset(&cluster.bootstrap, ("orders", 0), OffsetSpec::LatestTiered, 89).unwrap();
    let dir = log_dir(&cluster.cluster, 1);
    let written = stored(&dir);
    damage(&dir, &value(45));

    cluster.cli.run("log scrub").unwrap();

    assert_eq!(stored(&dir), written);
    assert_reads(&cluster, "orders", 0..RECORDS);
}

#[test]
fn a_diskless_partition_is_loaded_from_the_store_again() {
    let cluster = diskless::start(brokers(1), diskless::UNFLUSHED);
    diskless::write(&cluster.bootstrap, 0..20);
    damage(&log_dir(&cluster.cluster, 1), &value(15));

    cluster.cli.run("log scrub").unwrap();

    cluster
        .cli
        .wait_for_output("metadata log", "a replica is damaged")
        .unwrap();
    diskless::write(&cluster.bootstrap, 20..30);
    assert_reads(&cluster, "orders", 0..30);
}

/// An earlier release does not check what it serves, so the follower may have the only intact copy of its later records.
#[cfg(feature = "nightly")]
pub fn follower_waits_for_the_upgrade_of_its_leader(release: &Path) -> anyhow::Result<String> {
    let mut cluster = with_records(brokers(2).binaries(release.to_owned()), &[1, 2], "1");
    cluster.expect_in_logs("cannot repair a log");
    let written = stored(&log_dir(&cluster, 1));
    let upgrade = |cluster: &mut Cluster, id| {
        ensure!(cluster.terminate(id)?.success(), "node {id} has failed to stop");
        cluster.upgrade(id)?;
        cluster.start_all()
    };
    for id in [cluster.controllers(), vec![broker(2)]].concat() {
        upgrade(&mut cluster, id)?;
    }
    queries::wait_for_full_isr(&cluster.bootstrap(), "orders", TIMEOUT)?;
    damage(&log_dir(&cluster, 2), &value(15));
    damage(&log_dir(&cluster, 1), &value(75));
    let cli = Cli::for_cluster(&cluster)?;

    cli.expect_exit(
        "log scrub --broker 2",
        1,
        &["only broker 1 may have an intact copy"],
    )?;
    upgrade(&mut cluster, broker(1))?;
    wait::until("a scrub", TIMEOUT, || cli.run("log scrub"))?;

    assert_whole(&cluster, &[1, 2], &written);
    Ok("both replicas are whole after the upgrade, and neither was truncated".to_owned())
}
