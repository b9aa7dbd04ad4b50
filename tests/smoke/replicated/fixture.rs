//! The shared cluster, and the records of its topics.

use tests::clients::millrace;
use tests::fixtures::session::{numbers, run_with_input};
use tests::fixtures::share_groups;
use tests::fixtures::tiered::{TIMEOUT, on_directory};
use tests::raw::requests::NewTopic;
use tests::tiered::TieredCluster;
use tests::{queries, wait};

use crate::shared::Shared;

/// One controller and three brokers.
pub static NODES: Shared<TieredCluster> = Shared::new(|| {
    let builder = share_groups::builder(3)
        .set("group.initial.rebalance.delay.ms", 0)
        .set("group.streams.initial.rebalance.delay.ms", 0)
        .set("group.streams.assignment.interval.ms", 0)
        // Keeps the records of diskless topics in the WAL, where a test looks for them.
        .set("diskless.flush.interval.ms", 3_600_000)
        .set("log.cleaner.backoff.ms", 100);
    on_directory(builder)
});

/// Creates a topic with one partition on brokers 1 and 2, and writes the numbers below ten.
pub fn create_with_records(nodes: &TieredCluster, topic: &str) {
    let new_topic = NewTopic::new(topic, -1, -1).assigned(&[(0, &[1, 2])]);
    queries::create_topic(&nodes.bootstrap, new_topic).unwrap();
    run_with_input(&nodes.cluster, &format!("produce {topic}"), numbers(0..10)).success();
}

/// Waits until a topic has exactly these committed values, a line each.
#[track_caller]
pub fn wait_for_values(nodes: &TieredCluster, topic: &str, expected: &str) {
    let line = format!("consume {topic} --from-beginning --exit-at-end --isolation read_committed");
    wait::until_equal(&line, TIMEOUT, expected.to_owned(), || {
        millrace(&nodes.bootstrap, &line)
    })
    .unwrap();
}
