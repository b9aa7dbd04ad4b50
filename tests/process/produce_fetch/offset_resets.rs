//! Responses after which a consumer would reset its position, and so skip or repeat records.
#![cfg(feature = "ci")]

use anyhow::{Result, ensure};
use harness::cluster::{Cluster, NodeId, broker};
use harness::raw::requests::FetchLimits;
use harness::raw::{Batch, Connection, NewTopic, code};
use harness::{TIMEOUT, queries, wait};
use wire::ErrorCode;
use wire::messages::offset_fetch::{OffsetFetchRequest, OffsetFetchRequestTopic};

const TOPIC: &str = "orders";

/// Starts three brokers with an empty partition, which broker 1 leads.
fn cluster_with_topic() -> Cluster {
    let builder = Cluster::builder().brokers(3).partitionable();
    let cluster = builder.set("restart.lease.wait.ms", 0).start().unwrap();
    let topic = NewTopic::new(TOPIC, -1, -1).assigned(&[(0, &[1, 2, 3])]);
    queries::create_topic(&cluster.bootstrap(), topic).unwrap();
    cluster
}

fn produce_when_leader(cluster: &Cluster, id: NodeId) {
    wait::until("an acknowledged record", TIMEOUT, || {
        let mut connection = Connection::open(&cluster.address(id)?)?;
        let result = connection.produce(TOPIC, 0, -1, &Batch::new(&[b"one"]).bytes())?;
        ensure!(result.error == code::NONE, "error {}", result.error);
        Ok(())
    })
    .unwrap();
}

/// Fetches like KafkaJS and aiokafka, without a leader epoch.
fn fetch_error(cluster: &Cluster, id: NodeId, offset: i64) -> Result<i16> {
    let mut connection = Connection::open(&cluster.address(id)?)?;
    Ok(connection.fetch(TOPIC, 0, offset, FetchLimits::default())?.error)
}

fn wait_for_fetch_error(cluster: &Cluster, id: NodeId, offset: i64, expected: i16) {
    wait::until(&format!("error {expected} at offset {offset}"), TIMEOUT, || {
        let actual = fetch_error(cluster, id, offset)?;
        ensure!(actual == expected, "error {actual}");
        Ok(())
    })
    .unwrap();
}

/// Regression: aiokafka reset its position when its former leader came back with a shorter log.
#[test]
fn an_offset_beyond_a_follower_is_out_of_range_only_if_that_is_in_sync() {
    let mut cluster = cluster_with_topic();
    cluster.terminate(broker(3)).unwrap();
    produce_when_leader(&cluster, broker(1));
    cluster.partition(broker(3), broker(1));
    cluster.start(broker(3)).unwrap();
    wait_for_fetch_error(&cluster, broker(3), 0, code::NONE);

    let behind = fetch_error(&cluster, broker(3), 1).unwrap();

    assert_eq!(behind, code::NOT_LEADER_OR_FOLLOWER);
    cluster.heal_link(broker(3), broker(1));
    wait_for_fetch_error(&cluster, broker(3), 1000, code::OFFSET_OUT_OF_RANGE);
}

#[test]
fn an_offset_of_the_next_leader_is_not_out_of_range_at_an_isolated_one() {
    let cluster = cluster_with_topic();
    wait_for_fetch_error(&cluster, broker(1), 1, code::OFFSET_OUT_OF_RANGE);
    let others = [cluster.controllers(), vec![broker(2), broker(3)]].concat();

    cluster.isolate(broker(1), &others);
    produce_when_leader(&cluster, broker(2));

    // The fetch waits, as one at the log end does. An early fencing can come before the broker misses a response.
    wait_for_fetch_error(&cluster, broker(1), 1, code::NONE);
    cluster.heal(broker(1), &others);
    wait_for_fetch_error(&cluster, broker(1), 1000, code::OFFSET_OUT_OF_RANGE);
}

/// Regression: aiokafka took the response of a former coordinator for a group without offsets.
#[test]
fn only_versions_1_and_3_of_offset_fetch_have_the_groups_error_in_each_partition() {
    let cluster = cluster_with_topic();
    queries::loaded_coordinator(&cluster.bootstrap(), "billing").unwrap();
    let (_, coordinator) = queries::coordinator(&cluster.bootstrap(), "billing").unwrap();
    let bootstrap = cluster.bootstrap();
    let other = bootstrap.split(',').find(|address| *address != coordinator);
    let mut connection = Connection::open(other.unwrap()).unwrap();
    let request = OffsetFetchRequest {
        group_id: "billing".into(),
        topics: Some(vec![OffsetFetchRequestTopic {
            name: TOPIC.into(),
            partition_indexes: vec![0],
        }]),
        ..Default::default()
    };

    for version in 1..=7 {
        let response = connection.call(version, &request).unwrap();

        let partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
        let codes: Vec<_> = partitions.map(|partition| partition.error_code).collect();
        if matches!(version, 1 | 3) {
            assert_eq!(codes, [ErrorCode::NOT_COORDINATOR], "version {version}");
        } else {
            assert_eq!(codes, [], "version {version}");
        }
        if version > 1 {
            assert_eq!(response.error_code, ErrorCode::NOT_COORDINATOR);
        }
    }
}
