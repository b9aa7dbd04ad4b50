//! Smoke tests of dynamic configuration.

use harness::raw::{Batch, code};
use harness::session::run;
use harness::{TIMEOUT, wait};

use crate::shared_clusters::{REPLICATED, create_with_records};
use crate::tiered_storage;

#[test]
fn a_topic_config_takes_effect_without_a_restart() {
    let nodes = REPLICATED.get();
    create_with_records(&nodes, "limited");
    let batch = Batch::new(&[&[b'x'; 2_000]]);
    let write = || tiered_storage::fixture::produce(&nodes, ("limited", 0), &batch).0;
    assert_eq!(write(), code::NONE);

    run(&nodes.cluster, "config set topic:limited max.message.bytes=1000").success();

    wait::until_equal("the limit applies", TIMEOUT, code::MESSAGE_TOO_LARGE, || {
        Ok(write())
    })
    .unwrap();
}
