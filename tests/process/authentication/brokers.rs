//! The recognition of other brokers.
#![cfg(feature = "ci")]

use harness::single_broker::{Broker, TEST_TIMEOUT};
use harness::wait;
use serde_json::Value;
use wire::messages::{FetchRequest, MetadataRequest};
use wire::{BrokerSecret, ErrorCode};

use crate::protocol::frames::{create_topic, produce_request};

/// The secret of a broker that connects to the listener PLAINTEXT, and the incarnation ID that is its hash.
pub const SECRET: (BrokerSecret, &str) = (
    BrokerSecret([7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 203, 64, 231, 218]),
    "uOEvSSZrjnKaC1dM6FEO-Q",
);
/// A secret of an earlier release, which names no listener.
pub const UNTAGGED_SECRET: (BrokerSecret, &str) = (BrokerSecret([7; 16]), "12HUBq8qilqV9nySQ3jtiA");
/// The inter-broker listener, and one for applications.
pub const TWO_LISTENERS: [&str; 2] = [
    "listeners=PLAINTEXT://127.0.0.1:0,OUT://127.0.0.1:0",
    "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,OUT:PLAINTEXT,CONTROLLER:PLAINTEXT",
];
/// A random UUID, as earlier releases have.
pub const EARLIER_INCARNATION: &str = "AAAAAAAAQACAAAAAAAAAAQ";

/// Returns the result of a follower's fetch over plaintext, at a broker whose inter-broker listener has moved to SASL.
fn fetch_as(replica_id: i32, registered: &str, secret: Option<BrokerSecret>) -> ErrorCode {
    let broker = Broker::start(&[
        "listeners=PLAINTEXT://127.0.0.1:0,SECURE://127.0.0.1:0",
        "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SECURE:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
        "inter.broker.listener.name=SECURE",
        "sasl.enabled.mechanisms=PLAIN",
        "sasl.mechanism.inter.broker.protocol=PLAIN",
        "listener.name.secure.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \
         username=\"node\" password=\"x\" user_node=\"x\";",
    ]);
    broker.controller().register_peer(registered);
    // The broker has applied the registration once it has the topic.
    create_topic(&mut broker.connect(), "orders");
    let mut peer = broker.connect_as("millrace-replica");
    peer.broker_secret = secret;
    let request = FetchRequest {
        replica_id,
        ..Default::default()
    };
    peer.call(12, &request).error_code
}

#[test]
fn follower_on_the_previous_listener_needs_its_own_secret() {
    let (secret, incarnation) = SECRET;
    assert_eq!(fetch_as(2, incarnation, Some(secret)), ErrorCode::NONE);
    assert_eq!(
        fetch_as(3, incarnation, Some(secret)),
        ErrorCode::CLUSTER_AUTHORIZATION_FAILED
    );
    assert_eq!(
        fetch_as(2, incarnation, None),
        ErrorCode::CLUSTER_AUTHORIZATION_FAILED
    );
}

#[test]
fn follower_of_an_earlier_release_needs_none() {
    assert_eq!(fetch_as(2, EARLIER_INCARNATION, None), ErrorCode::NONE);
    assert_eq!(
        fetch_as(3, EARLIER_INCARNATION, None),
        ErrorCode::CLUSTER_AUTHORIZATION_FAILED
    );
}

/// The metadata may only lag, so the sender must be able to retry.
#[test]
fn write_with_an_unknown_secret_closes_the_connection() {
    let broker = Broker::start(&[]);
    create_topic(&mut broker.connect(), "orders");
    let mut peer = broker.connect();
    peer.broker_secret = Some(SECRET.0);
    assert_eq!(peer.try_call(9, &produce_request("orders", b"a")), None);
}

#[test]
fn secret_is_valid_only_where_its_broker_connects_and_each_use_is_audited() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("audit.log");
    let audit = format!("audit.log.file={}", file.display());
    let broker = Broker::start(&[&TWO_LISTENERS[..], &[&audit]].concat());
    broker.controller().register_peer(SECRET.1);
    create_topic(&mut broker.connect(), "orders");
    let is_served_twice = |listener, secret| {
        let mut peer = broker.connect_to(listener);
        peer.broker_secret = Some(secret);
        (0..2).all(|_| peer.try_call(9, &MetadataRequest::default()).is_some())
    };

    assert!(is_served_twice(0, SECRET.0));
    assert!(!is_served_twice(1, SECRET.0));
    // It is served as any other client.
    assert!(is_served_twice(0, UNTAGGED_SECRET.0));

    let expected = [
        r#""PLAINTEXT" "Success" 1 "the secret of broker 2""#,
        r#""OUT" "Failure" 1 "the secret of broker 2, which does not connect to this listener; restart that broker to replace it""#,
        r#""PLAINTEXT" "Failure" 1 "the secret of no registered broker""#,
    ];
    let describe = |event: Value| {
        let (status, count, detail) = (&event["status"], &event["count"], &event["status_detail"]);
        format!("{} {status} {count} {detail}", event["service"]["name"])
    };
    wait::until_equal("the events", TEST_TIMEOUT, expected.join("\n"), || {
        let text = std::fs::read_to_string(&file)?;
        let lines = text.lines().filter(|line| line.contains("BrokerSecret"));
        let events: Vec<Value> = lines.map(serde_json::from_str).collect::<Result<_, _>>()?;
        Ok(Vec::from_iter(events.into_iter().map(describe)).join("\n"))
    })
    .unwrap();
}
