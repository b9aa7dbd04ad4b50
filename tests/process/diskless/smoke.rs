//! Smoke tests of diskless topics.

use harness::diskless::diskless_topic;
use harness::queries;
use harness::session::run;

use crate::shared_clusters::{REPLICATED, wait_for_values};

#[test]
fn a_diskless_record_is_in_the_store_when_it_is_acknowledged() {
    let nodes = REPLICATED.get();
    queries::create_topic(&nodes.bootstrap, diskless_topic("diskless", 1)).unwrap();

    run(
        &nodes.cluster,
        "produce diskless --value in-the-store --compression none",
    )
    .success();

    let keys = nodes.bucket.list("wal/").unwrap();
    let mut objects = keys.iter().map(|key| nodes.bucket.read(key).unwrap());
    assert!(
        objects.any(|object| String::from_utf8_lossy(&object).contains("in-the-store")),
        "{keys:?}"
    );
    wait_for_values(&nodes, "diskless", "in-the-store\n");
}
