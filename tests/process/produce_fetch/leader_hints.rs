//! The new leaders that error responses name (KIP-951).
#![cfg(feature = "ci")]

use std::time::Duration;

use harness::cluster::{Cluster, broker};
use harness::raw::{Connection, NewTopic};
use harness::{queries, wait};
use wire::messages::MetadataRequest;
use wire::messages::fetch::{FetchPartition, FetchRequest, FetchTopic};

/// Regression: librdkafka crashed on a response that had both a new leader and leader -1.
#[test]
fn a_fetch_response_has_no_hint_for_a_partition_without_a_leader() {
    let mut cluster = Cluster::builder()
        .brokers(3)
        .set("restart.lease.wait.ms", 0)
        .start()
        .unwrap();
    let topic = NewTopic::new("orders", 2, 1).assigned(&[(0, &[2]), (1, &[3])]);
    queries::create_topic(&cluster.bootstrap(), topic).unwrap();
    cluster.terminate(broker(3)).unwrap();
    let mut other = Connection::open(&cluster.address(broker(1)).unwrap()).unwrap();
    let all = MetadataRequest {
        topics: None,
        ..Default::default()
    };
    let topic_id = wait::until("a partition without a leader", Duration::from_secs(60), || {
        let topics = other.call(12, &all)?.topics;
        let is_leaderless = topics[0]
            .partitions
            .iter()
            .any(|partition| partition.leader_id == -1);
        anyhow::ensure!(is_leaderless, "{topics:?}");
        Ok(topics[0].topic_id)
    });
    let partitions = [0, 1].map(|partition| FetchPartition {
        partition,
        ..Default::default()
    });
    let request = FetchRequest {
        topics: vec![FetchTopic {
            topic_id: topic_id.unwrap(),
            partitions: partitions.to_vec(),
            ..Default::default()
        }],
        ..Default::default()
    };

    let response = other.call(16, &request).unwrap();

    let hints: Vec<(i32, i32)> = response.responses[0]
        .partitions
        .iter()
        .map(|partition| {
            (
                partition.current_leader.leader_id,
                partition.current_leader.leader_epoch,
            )
        })
        .collect();
    assert_eq!(hints, [(2, 0), (-1, -1)]);
}
