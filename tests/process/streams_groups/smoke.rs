//! Smoke tests of streams groups.

use harness::queries;
use harness::raw::NewTopic;

use super::member::StreamsMember;
use crate::shared_clusters::{REPLICATED, group_type};

#[test]
fn a_streams_group_gets_its_internal_topics_and_its_tasks() {
    let nodes = REPLICATED.get();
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
