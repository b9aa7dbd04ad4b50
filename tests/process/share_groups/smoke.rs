//! Smoke tests of share groups.

use harness::raw::admin::resource;
use harness::session::{numbers, run};
use harness::{TIMEOUT, queries, wait};

use crate::shared_clusters::{REPLICATED, consume, create_with_records, group_type};

#[test]
fn a_share_group_delivers_only_what_was_not_accepted() {
    let nodes = REPLICATED.get();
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
