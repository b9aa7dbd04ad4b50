//! Smoke tests of compaction.

use harness::queries;
use harness::session::run_with_input;

use super::fixture::compacted_topic;
use crate::shared_clusters::{REPLICATED, wait_for_values};

#[test]
fn compaction_keeps_the_newest_value_of_each_key() {
    let nodes = REPLICATED.get();
    queries::create_topic(&nodes.bootstrap, compacted_topic("compacted", 1, 1)).unwrap();

    let records = "a=old\nb=only\na=new\n";
    run_with_input(&nodes.cluster, "produce compacted --key-separator =", records).success();

    wait_for_values(&nodes, "compacted", "only\nnew\n");
}
