//! Smoke tests of topic policies.

use harness::session::run;

use crate::shared_clusters::REPLICATED;

#[test]
fn a_policy_rejects_only_the_topics_that_break_it() {
    let nodes = REPLICATED.get();

    run(
        &nodes.cluster,
        "policy set shop --topic-prefix shop. --partitions ..2",
    )
    .success();

    run(&nodes.cluster, "topic create shop.wide --partitions 3").expect_exit(1, "must be at most 2, not 3");
    run(&nodes.cluster, "topic create shop.narrow --partitions 2").success();
}
