//! Clusters and members for the tests of consumer groups.
#![cfg(feature = "ci")]

use std::time::Duration;

use harness::cluster::{Cluster, ClusterBuilder};
use harness::orders::brokers;
use harness::queries;
use harness::raw::consumer_groups::ConsumerMember;
use harness::raw::{Connection, NewTopic};

pub const GROUP: &str = "readers";
pub const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(200);

/// Returns a builder for brokers that allow short heartbeat intervals and session timeouts.
pub fn builder(broker_count: u32) -> ClusterBuilder {
    brokers(broker_count)
        .set("group.consumer.min.heartbeat.interval.ms", 100)
        .set(
            "group.consumer.heartbeat.interval.ms",
            HEARTBEAT_INTERVAL.as_millis(),
        )
        .set("group.consumer.min.session.timeout.ms", 1_000)
        .set("group.consumer.assignment.interval.ms", 0)
}

/// Starts a cluster with the topic `orders` of four partitions, and connects to the coordinator of all groups.
pub fn start(builder: ClusterBuilder) -> (Cluster, Connection) {
    let cluster = builder.start().unwrap();
    let replicas = cluster.brokers().len().try_into().unwrap();
    queries::create_topic(&cluster.bootstrap(), NewTopic::new("orders", 4, replicas)).unwrap();
    let coordinator = queries::loaded_coordinator(&cluster.bootstrap(), GROUP).unwrap();
    (cluster, coordinator)
}

/// Returns a member of `GROUP` that subscribes to `orders`.
pub fn member(id: &str) -> ConsumerMember {
    ConsumerMember::new(GROUP, id, &["orders"])
}

/// Starts one controller and one broker, with a short initial rebalance delay.
pub fn minimal_cluster() -> Cluster {
    let builder = Cluster::builder().set("offsets.topic.replication.factor", 1);
    builder
        .set("group.initial.rebalance.delay.ms", 100)
        .start()
        .unwrap()
}
