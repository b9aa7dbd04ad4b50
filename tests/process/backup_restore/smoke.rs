//! Smoke tests of metadata backups.

use harness::cluster::controller;
use harness::orders::{brokers, start_with_topic};
use harness::session::{numbers, run, run_with_input, wait_for_values};
use harness::{TIMEOUT, queries};

#[test]
fn a_metadata_backup_brings_back_the_topics_of_a_wiped_controller() {
    let (mut cluster, bootstrap) = start_with_topic(brokers(1)).unwrap();
    let quorum = format!("--controllers {}", cluster.address(controller(1)).unwrap());
    let backup = cluster.dir().join("metadata.backup").display().to_string();
    run(&cluster, &format!("metadata backup {backup} {quorum}")).success();
    run_with_input(&cluster, "produce orders", numbers(0..10)).success();

    cluster.expect_in_logs("has seen metadata that these controllers do not have");
    cluster.kill(controller(1)).unwrap();
    cluster.wipe(controller(1)).unwrap();
    cluster.start(controller(1)).unwrap();
    run(&cluster, &format!("metadata restore {backup} {quorum} --execute")).success();

    queries::wait_for_full_isr(&bootstrap, "orders", TIMEOUT).unwrap();
    run_with_input(&cluster, "produce orders", numbers(10..20)).success();
    wait_for_values(&cluster, &numbers(0..20));
}
