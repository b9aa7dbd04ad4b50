//! Smoke tests of client quotas.

use anyhow::ensure;
use bytes::Bytes;
use harness::cluster::Cluster;
use harness::raw::{Batch, Connection};
use harness::session::run;
use harness::{TIMEOUT, wait};
use wire::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};

use crate::shared_clusters::{SECURED, create_topic};

#[test]
fn a_quota_throttles_only_its_client() {
    let cluster = &SECURED.get().cluster;
    create_topic(cluster, "metered");

    run(cluster, "quota set producer_byte_rate=1000 --client-id greedy").success();

    wait::until("the quota applies", TIMEOUT, || {
        ensure!(
            throttle_time_ms(cluster, "metered", "greedy") > 0,
            "not throttled"
        );
        Ok(())
    })
    .unwrap();
    assert_eq!(throttle_time_ms(cluster, "metered", "other"), 0);
}

/// Writes 20 kB on a new connection, and returns the throttle time of the response.
fn throttle_time_ms(cluster: &Cluster, topic: &str, client_id: &str) -> i32 {
    let records = Bytes::from(Batch::new(&[&[b'x'; 20_000]]).bytes()).into();
    let request = ProduceRequest {
        transactional_id: None,
        acks: 1,
        timeout_ms: 60_000,
        topic_data: vec![TopicProduceData {
            name: topic.to_owned(),
            partition_data: vec![PartitionProduceData { index: 0, records }],
            ..Default::default()
        }],
    };
    let mut connection = Connection::open(&cluster.bootstrap())
        .unwrap()
        .with_client_id(client_id);
    connection.call(9, &request).unwrap().throttle_time_ms
}
