//! What an operator changes and inspects while the cluster runs.

use tests::console::Console;
use tests::fixtures::session::{numbers, run};
use tests::fixtures::tiered::{self, TIMEOUT};
use tests::raw::batch::Batch;
use tests::raw::requests::code;
use tests::{queries, wait};

use super::fixture::{NODES, create_with_records, wait_for_values};

#[test]
fn a_topic_config_takes_effect_without_a_restart() {
    let nodes = NODES.get();
    create_with_records(&nodes, "limited");
    let batch = Batch::new(&[&[b'x'; 2_000]]);
    let write = || tiered::produce(&nodes, ("limited", 0), &batch).0;
    assert_eq!(write(), code::NONE);

    run(&nodes.cluster, "config set topic:limited max.message.bytes=1000").success();

    wait::until_equal("the limit applies", TIMEOUT, code::MESSAGE_TOO_LARGE, || {
        Ok(write())
    })
    .unwrap();
}

#[test]
fn a_policy_rejects_only_the_topics_that_break_it() {
    let nodes = NODES.get();

    run(
        &nodes.cluster,
        "policy set shop --topic-prefix shop. --partitions ..2",
    )
    .success();

    run(&nodes.cluster, "topic create shop.wide --partitions 3").expect_exit(1, "must be at most 2, not 3");
    run(&nodes.cluster, "topic create shop.narrow --partitions 2").success();
}

#[test]
fn a_reassigned_partition_keeps_its_records() {
    let nodes = NODES.get();
    create_with_records(&nodes, "moved");

    run(&nodes.cluster, "partition move moved-0 --to 3,2").success();

    wait::until_equal("the leader and the replicas", TIMEOUT, (3, vec![3, 2]), || {
        let partition = queries::partitions(&nodes.bootstrap, "moved")?.remove(0);
        Ok((partition.leader, partition.replicas))
    })
    .unwrap();
    wait_for_values(&nodes, "moved", &numbers(0..10));
}

#[test]
fn status_and_explain_describe_a_healthy_cluster() {
    let nodes = NODES.get();
    create_with_records(&nodes, "explained");

    let last_broker = nodes.bootstrap.rsplit(',').next().unwrap();
    nodes.cli.wait_for_output("status --check", last_broker).unwrap();
    nodes
        .cli
        .wait_for_output("explain topic explained", "has 1 partition: all in sync")
        .unwrap();
}

#[test]
fn the_console_shows_a_topic_and_its_creation() {
    let nodes = NODES.get();
    create_with_records(&nodes, "shipments");

    let console = Console::start(&nodes.bootstrap, &[]).unwrap();

    let session = console.session().unwrap();
    session.wait_for("/topics", "shipments").unwrap();
    session.wait_for("/history", "topic shipments created").unwrap();
}
