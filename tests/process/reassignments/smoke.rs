//! Smoke tests of reassignments.

use harness::session::{numbers, run};
use harness::{TIMEOUT, queries, wait};

use crate::shared_clusters::{REPLICATED, create_with_records, wait_for_values};

#[test]
fn a_reassigned_partition_keeps_its_records() {
    let nodes = REPLICATED.get();
    create_with_records(&nodes, "moved");

    run(&nodes.cluster, "partition move moved-0 --to 3,2").success();

    wait::until_equal("the leader and the replicas", TIMEOUT, (3, vec![3, 2]), || {
        let partition = queries::partitions(&nodes.bootstrap, "moved")?.remove(0);
        Ok((partition.leader, partition.replicas))
    })
    .unwrap();
    wait_for_values(&nodes, "moved", &numbers(0..10));
}
