//! Each type of group.

use tests::fixtures::session::{numbers, run};
use tests::fixtures::tiered::TIMEOUT;
use tests::raw::admin::resource;
use tests::raw::requests::NewTopic;
use tests::streams_member::StreamsMember;
use tests::tiered::TieredCluster;
use tests::{queries, wait};

use super::fixture::{NODES, create_with_records};

#[test]
fn a_classic_group_continues_at_its_committed_offset() {
    let nodes = NODES.get();
    create_with_records(&nodes, "clicks");
    let options = "clicks --group counters --group-protocol classic --from-beginning";

    assert_eq!(consume(&nodes, options, 4), numbers(0..4));
    assert_eq!(consume(&nodes, options, 6), numbers(4..10));
    assert_eq!(group_type(&nodes, "counters"), "classic");
}

#[test]
fn a_consumer_group_continues_at_its_committed_offset() {
    let nodes = NODES.get();
    create_with_records(&nodes, "views");
    let options = "views --group readers --group-protocol consumer --from-beginning";

    assert_eq!(consume(&nodes, options, 4), numbers(0..4));
    assert_eq!(consume(&nodes, options, 6), numbers(4..10));
    assert_eq!(group_type(&nodes, "readers"), "consumer");
}

#[test]
fn a_share_group_delivers_only_what_was_not_accepted() {
    let nodes = NODES.get();
    create_with_records(&nodes, "jobs");
    run(
        &nodes.cluster,
        "config set group:workers share.auto.offset.reset=earliest",
    )
    .success();
    let mut leader = queries::leader(&nodes.bootstrap, "jobs", 0).unwrap();
    wait::until_equal(
        "the leader's offset reset",
        TIMEOUT,
        "earliest".to_owned(),
        || {
            Ok(leader
                .describe_config(resource::GROUP, "workers", "share.auto.offset.reset")?
                .value)
        },
    )
    .unwrap();

    assert_eq!(consume(&nodes, "jobs --share-group workers", 4), numbers(0..4));
    assert_eq!(consume(&nodes, "jobs --share-group workers", 6), numbers(4..10));
    assert_eq!(group_type(&nodes, "workers"), "share");
}

#[test]
fn a_streams_group_gets_its_internal_topics_and_its_tasks() {
    let nodes = NODES.get();
    queries::create_topic(&nodes.bootstrap, NewTopic::new("orders", 2, 1)).unwrap();

    StreamsMember::new(&nodes.bootstrap, "app", "first")
        .wait_for_tasks(4)
        .unwrap();

    nodes
        .cli
        .wait_for_output("config get topic:app-totals-changelog", "compact")
        .unwrap();
    assert_eq!(group_type(&nodes, "app"), "streams");
}

#[track_caller]
fn consume(nodes: &TieredCluster, options: &str, count: usize) -> String {
    run(
        &nodes.cluster,
        &format!("consume {options} --max-messages {count} --timeout 60"),
    )
    .success()
}

fn group_type(nodes: &TieredCluster, group: &str) -> String {
    let mut coordinator = queries::loaded_coordinator(&nodes.bootstrap, group).unwrap();
    coordinator.listed_group(group).unwrap().group_type
}
