//! Requests that a single broker must reject: the bug cases that need only a plaintext listener.

use std::time::Duration;

use tests::cluster::Cluster;
use tests::raw::batch::Batch;
use tests::raw::requests::{NewTopic, code};
use tests::scenarios::{admin, fetch, frames, produce};
use tests::{queries, wait};

#[test]
fn only_valid_batches_are_stored() {
    let cluster = Cluster::builder().start().unwrap();
    produce::wrong_record_counts(&cluster).unwrap();
    produce::broker_only_fields(&cluster).unwrap();
    produce::corrupt_batches(&cluster).unwrap();
    produce::keyless(&cluster).unwrap();
    produce::acks_values(&cluster).unwrap();
    produce::timestamps(&cluster).unwrap();
    produce::sequences(&cluster).unwrap();
    fetch::limits(&cluster).unwrap();
}

#[test]
fn idle_producer_can_continue_after_its_id_expires() {
    let expiration = Duration::from_secs(1);
    let cluster = Cluster::builder()
        .set("producer.id.expiration.ms", expiration.as_millis())
        .set("producer.id.expiration.check.interval.ms", 200)
        .start()
        .unwrap();
    produce::idle_producer(&cluster, expiration).unwrap();
}

#[test]
fn an_idle_producer_is_removed_at_the_next_expiration_check() {
    let cluster = Cluster::builder()
        .set("producer.id.expiration.ms", 1)
        .set("producer.id.expiration.check.interval.ms", 200)
        .start()
        .unwrap();
    let bootstrap = cluster.bootstrap();
    queries::create_topic(&bootstrap, NewTopic::new("idle", 1, 1)).unwrap();
    let (id, epoch) = queries::producer_id(&bootstrap).unwrap();
    let mut leader = queries::leader(&bootstrap, "idle", 0).unwrap();
    let batch = Batch::new(&[b"0"]).with_producer(id, epoch, 0).bytes();

    assert_eq!(leader.produce("idle", 0, -1, &batch).unwrap().error, code::NONE);

    // With the default interval, the first check would come after ten minutes.
    wait::until_equal("the active producers", Duration::from_secs(60), 0, || {
        Ok(leader.describe_producers(("idle", 0))?.active_producers.len())
    })
    .unwrap();
}

#[test]
fn malformed_requests_are_rejected_cheaply() {
    let cluster = Cluster::builder().start().unwrap();
    frames::future_versions(&cluster).unwrap();
    frames::huge_counts(&cluster).unwrap();
    frames::bad_lengths(&cluster).unwrap();
    frames::idle_connections(&cluster, 300).unwrap();
    admin::invalid_topics(&cluster).unwrap();
}

#[test]
fn connection_limit_and_idle_timeout_are_enforced() {
    let idle = Duration::from_secs(6);
    let cluster = Cluster::builder()
        .set("max.connections.per.ip", 20)
        .set("connections.max.idle.ms", idle.as_millis())
        .start()
        .unwrap();
    frames::greedy_connections(&cluster, 20, idle).unwrap();
}
