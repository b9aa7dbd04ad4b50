//! Smoke tests of the commands that describe a cluster.

use crate::shared_clusters::{REPLICATED, create_with_records};

#[test]
fn status_and_explain_describe_a_healthy_cluster() {
    let nodes = REPLICATED.get();
    create_with_records(&nodes, "explained");

    let last_broker = nodes.bootstrap.rsplit(',').next().unwrap();
    nodes.cli.wait_for_output("status --check", last_broker).unwrap();
    nodes
        .cli
        .wait_for_output("explain topic explained", "has 1 partition: all in sync")
        .unwrap();
}
