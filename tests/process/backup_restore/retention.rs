//! Retention after a restore, and the commands that report what they delete.
#![cfg(feature = "ci")]

use harness::cluster::Cluster;
use harness::orders::ORDERS;
use harness::raw::NewTopic;
use harness::session::wait_for_output;
use harness::tiered::TieredCluster;
use harness::tiered::partition::{OffsetSpec, offset, wait_for_offset};
use harness::{TIMEOUT, queries, wait};

use crate::tiered_storage::fixture::{on_directory, set_broker_key, write};

/// Starts a broker with the classic topic `orders`.
fn start(topic: NewTopic) -> TieredCluster {
    let tiered = on_directory(Cluster::builder().brokers(1));
    queries::create_topic(&tiered.bootstrap, topic).unwrap();
    tiered
}

/// The restored value once deleted the records half a minute after the restore.
#[test]
fn a_restored_shorter_retention_deletes_nothing_until_it_is_confirmed() {
    let mut tiered = start(NewTopic::new("orders", 1, 1));
    set_broker_key(&tiered, "log.retention.ms", "1");
    let backup = tiered.back_up_metadata().unwrap();
    set_broker_key(&tiered, "log.retention.ms", "-1");
    write(&tiered, ORDERS, 0..20);
    let controller = tiered.cluster.controllers()[0];
    tiered.cluster.kill(controller).unwrap();
    tiered.cluster.wipe(controller).unwrap();
    tiered.cluster.expect_in_logs("millrace metadata restore");
    tiered.cluster.start(controller).unwrap();

    let restore = format!("metadata restore {} --execute", backup.display());
    tiered
        .cli
        .expect_exit(&restore, 0, &["At stake are 2.", "KiB on the brokers"])
        .unwrap();
    // The broker opens its listener just after it is unfenced.
    queries::leader(&tiered.bootstrap, "orders", 0).unwrap();
    // A topic from after the restore is not paused, and shows that retention has run.
    queries::create_topic(&tiered.bootstrap, NewTopic::new("later", 1, 1)).unwrap();
    write(&tiered, ("later", 0), 0..10);
    wait_for_offset(&tiered.bootstrap, ("later", 0), OffsetSpec::Earliest, 10).unwrap();

    assert_eq!(
        offset(&tiered.bootstrap, ORDERS, OffsetSpec::Earliest).unwrap(),
        0
    );
    tiered
        .cli
        .expect_exit("status --check", 1, &["paused", "- orders 2."])
        .unwrap();
    tiered
        .cli
        .expect_exit("metadata resume-retention --execute", 0, &["would now delete 2."])
        .unwrap();
    wait_for_offset(&tiered.bootstrap, ORDERS, OffsetSpec::Earliest, 20).unwrap();
    wait::until("a healthy status", TIMEOUT, || tiered.cli.run("status --check")).unwrap();
}

#[test]
fn commands_report_how_much_they_delete() {
    let tiered = start(NewTopic::new("orders", 1, 1).with("retention.bytes", "-1"));
    set_broker_key(&tiered, "log.retention.bytes", "0");
    write(&tiered, ORDERS, 0..20);
    let file = tiered.cluster.dir().join("cluster.yaml");
    let dry_run = format!("apply --prune --dry-run -f {}", file.display());

    std::fs::write(&file, "topics:\n  - name: orders\n").unwrap();
    let effects = [
        "retention.bytes falls from unlimited to 0",
        "retention would delete 2.",
    ];
    tiered.cli.expect_exit(&dry_run, 0, &effects).unwrap();
    std::fs::write(&file, "topics: []\n").unwrap();
    wait_for_output(
        &tiered.cluster,
        &dry_run,
        "deleting topic orders deletes its records: 2.",
    );
    let compact = "config set topic:orders cleanup.policy=compact";
    tiered
        .cli
        .expect_exit(compact, 0, &["warning: compaction would delete"])
        .unwrap();
    tiered
        .cli
        .expect_exit("topic delete orders", 0, &["deletes its records: 2."])
        .unwrap();
}
