//! Malformed frames and misbehaving connections.
#![cfg(feature = "ci")]

use bytes::Bytes;
use harness::fake_controller::DISK_FULL_TOPIC;
use harness::single_broker::{Broker, Connection, waiting_fetch};
use wire::messages::alter_configs::{AlterConfigsResource, AlterableConfig};
use wire::messages::create_topics::CreatableTopic;
use wire::messages::describe_configs::DescribeConfigsResource;
use wire::messages::produce::{PartitionProduceData, TopicProduceData};
use wire::messages::{
    AlterConfigsRequest, ApiVersionsRequest, CreateTopicsRequest, DescribeConfigsRequest, FetchRequest,
    MetadataRequest, ProduceRequest,
};
use wire::{ErrorCode, Records};

fn is_alive(broker: &Broker) -> bool {
    let response = broker.connect().call(0, &ApiVersionsRequest::default());
    response.error_code == ErrorCode::NONE
}

pub fn frame(bytes: &[u8]) -> Vec<u8> {
    let mut framed = i32::try_from(bytes.len()).unwrap().to_be_bytes().to_vec();
    framed.extend_from_slice(bytes);
    framed
}

/// Key, version, correlation id, client id; with tagged fields for flexible requests.
pub fn header(key: i16, version: i16, tail: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::new();
    bytes.extend_from_slice(&key.to_be_bytes());
    bytes.extend_from_slice(&version.to_be_bytes());
    bytes.extend_from_slice(&7_i32.to_be_bytes());
    bytes.extend_from_slice(&(-1_i16).to_be_bytes());
    bytes.extend_from_slice(tail);
    bytes
}

#[test]
fn malformed_frames_close_only_their_connection() {
    let broker = Broker::start(&[]);
    let hostile: Vec<(&str, Vec<u8>)> = vec![
        ("2 GiB announced", i32::MAX.to_be_bytes().to_vec()),
        ("one above the limit", 104_857_601_i32.to_be_bytes().to_vec()),
        ("a negative length", (-1_i32).to_be_bytes().to_vec()),
        ("an empty frame", 0_i32.to_be_bytes().to_vec()),
        ("shorter than a header", frame(&[0, 3, 0])),
        ("a web browser", b"GET / HTTP/1.1\r\nHost: a\r\n\r\n".to_vec()),
        ("an unknown key", frame(&header(9999, 0, &[0; 64]))),
        ("a controller's key", frame(&header(62, 0, &[0; 64]))),
        ("an unknown version", frame(&header(3, 99, &[0; 64]))),
        ("Produce v2", frame(&header(0, 2, &[0; 64]))),
        (
            "54 million topics in 18 bytes",
            frame(&[0, 3, 0, 0, 0, 0, 0, 1, 0xff, 0xff, 3, 0x3c, 0x0c, 0]),
        ),
        (
            "a body cut short",
            frame(&header(3, 1, &[0, 0, 0, 1, 0, 50, b'a'])),
        ),
    ];
    for (what, bytes) in hostile {
        let mut peer = broker.connect();
        peer.send(&bytes);
        assert!(peer.is_closed(), "{what}");
        assert!(is_alive(&broker), "after {what}");
    }
}

#[test]
fn unsupported_api_versions_request_gets_the_supported_range() {
    let broker = Broker::start(&[]);
    let mut peer = broker.connect();

    // No tagged fields, then an undecodable body.
    peer.send(&frame(&header(18, 99, b"\0anything")));
    let response = peer.receive_frame();

    // Correlation id 7, error 35, one key: 18 from 0 to 5.
    assert_eq!(&response[..], [0, 0, 0, 7, 0, 35, 0, 0, 0, 1, 0, 18, 0, 0, 0, 5]);
    assert_eq!(
        peer.call(0, &ApiVersionsRequest::default()).error_code,
        ErrorCode::NONE
    );
}

#[test]
fn announced_frame_size_allocates_no_memory_until_bytes_arrive() {
    let broker = Broker::start(&[]);
    let before = broker.resident_bytes();

    let mut peers: Vec<Connection> = (0..500).map(|_| broker.connect()).collect();
    for peer in &mut peers {
        peer.send(&[&(100 * 1024 * 1024_i32).to_be_bytes()[..], &[0]].concat());
    }
    assert!(is_alive(&broker));

    let grown = broker.resident_bytes().saturating_sub(before);
    assert!(
        grown < 64 * 1024 * 1024,
        "{grown} bytes for 500 connections that announce 100 MiB each"
    );
}

#[test]
fn half_closed_client_still_gets_its_responses() {
    let broker = Broker::start(&[]);
    let mut peer = broker.connect();

    peer.send_request(0, &ApiVersionsRequest::default());
    peer.send_request(
        1,
        &MetadataRequest {
            topics: Some(Vec::new()),
            ..Default::default()
        },
    );
    peer.finish_sending();

    assert_eq!(peer.receive::<ApiVersionsRequest>(0).0, 0);
    assert_eq!(peer.receive::<MetadataRequest>(1).0, 1);
    assert!(peer.is_closed());
}

#[test]
fn request_sent_byte_by_byte_is_handled() {
    let broker = Broker::start(&[]);
    let mut peer = broker.connect();

    for byte in frame(&header(18, 0, &[])) {
        peer.send(&[byte]);
    }

    assert_eq!(peer.receive_frame()[..6], [0, 0, 0, 7, 0, 0]);
}

pub fn produce_request(topic: &str, value: &[u8]) -> ProduceRequest {
    let records = Records::Bytes(batch(value));
    let partition = PartitionProduceData { index: 0, records };
    ProduceRequest {
        acks: -1,
        timeout_ms: 5000,
        topic_data: vec![TopicProduceData {
            name: topic.into(),
            partition_data: vec![partition],
            ..Default::default()
        }],
        ..Default::default()
    }
}

/// One record without a key.
fn batch(value: &[u8]) -> Bytes {
    let mut builder = wire::batch::BatchBuilder::new(wire::codec::Codec::None);
    builder.append(-1, None, Some(value), &[]);
    builder.build()
}

pub fn create_topic(peer: &mut Connection, topic: &str) {
    let topics = vec![CreatableTopic {
        name: topic.into(),
        num_partitions: 1,
        replication_factor: 1,
        ..Default::default()
    }];
    let created = peer.call(
        7,
        &CreateTopicsRequest {
            topics,
            ..Default::default()
        },
    );
    assert_eq!(created.topics[0].error_code, ErrorCode::NONE);
}

/// Regression: the broker retried a controller with an almost full disk until the request timed out, and the client saw
/// only the timeout.
#[test]
fn create_topics_reports_a_full_controller_disk() {
    let broker = Broker::start(&[]);
    let request = CreateTopicsRequest {
        topics: vec![CreatableTopic {
            name: DISK_FULL_TOPIC.into(),
            num_partitions: 1,
            replication_factor: 1,
            ..Default::default()
        }],
        // Longer than the harness waits.
        timeout_ms: 600_000,
        ..Default::default()
    };

    let refused = broker.connect().call(7, &request);

    assert_eq!(refused.topics[0].error_code, ErrorCode::KAFKA_STORAGE_ERROR);
    let reason = refused.topics[0].error_message.as_deref();
    assert_eq!(reason, Some("controller 100: the disk is almost full"));
}

#[test]
fn responses_are_sent_in_request_order() {
    let broker = Broker::start(&[]);
    let mut peer = broker.connect();
    create_topic(&mut peer, "orders");
    let waiting = long_poll_fetch("orders");

    peer.send_request(11, &waiting);
    peer.send_request(9, &produce_request("orders", b"first"));
    peer.send_request(9, &produce_request("orders", b"second"));
    peer.send_request(0, &ApiVersionsRequest::default());

    let (first, fetched) = peer.receive::<FetchRequest>(11);
    let (second, one) = peer.receive::<ProduceRequest>(9);
    let (third, two) = peer.receive::<ProduceRequest>(9);
    let (fourth, _) = peer.receive::<ApiVersionsRequest>(0);
    assert_eq!([first, second, third, fourth], [1, 2, 3, 4]);
    assert_eq!(
        fetched.responses[0].partitions[0].records.size(),
        0,
        "what came behind it was not there yet"
    );
    assert_eq!(one.responses[0].partition_responses[0].base_offset, 0);
    assert_eq!(two.responses[0].partition_responses[0].base_offset, 1);
}

#[test]
fn produced_batch_is_fetched_byte_for_byte() {
    let broker = Broker::start(&[]);
    let mut peer = broker.connect();
    create_topic(&mut peer, "bytes");
    let value = vec![b'x'; 100_000];
    let response = peer.call(9, &produce_request("bytes", &value));
    assert_eq!(
        response.responses[0].partition_responses[0].error_code,
        ErrorCode::NONE
    );

    let fetched = peer.call(11, &waiting_fetch("bytes", 1000, 1 << 20));

    let Records::Bytes(stored) = &fetched.responses[0].partitions[0].records else {
        panic!("no records")
    };
    let sent = batch(&value);
    // The broker sets the base offset and leader epoch. Everything after the epoch is unchanged.
    assert_eq!(stored[16..], sent[16..]);
    assert_eq!(stored[..8], 0_i64.to_be_bytes());
}

#[test]
fn idle_timeout_closes_a_connection_with_a_very_long_fetch_wait() {
    let broker = Broker::start(&["connections.max.idle.ms=1000"]);
    let mut peer = broker.connect();
    create_topic(&mut peer, "quiet");

    peer.send_request(
        11,
        &FetchRequest {
            min_bytes: i32::MAX,
            ..waiting_fetch("quiet", i32::MAX, 1000)
        },
    );

    assert!(peer.is_closed());
}

#[test]
fn idle_timeout_closes_a_connection_that_never_reads() {
    let broker = Broker::start(&["connections.max.idle.ms=200", "max.connections=1"]);
    let mut unresponsive = broker.connect();
    unresponsive.fill_send_buffer(&frame(&header(18, 0, &[])));

    // The connection slot must become free.
    let mut refused = 0;
    let mut next = broker.connect();
    next.send(&frame(&header(18, 0, &[])));
    while next.is_closed() {
        refused += 1;
        assert!(refused < 100_000, "the deaf client is still there");
        next = broker.connect();
        next.send(&frame(&header(18, 0, &[])));
    }
}

/// Regression: a 50 KB request that named one broker ten thousand times stalled the broker for minutes and took 500 MB.
#[test]
fn describe_configs_limits_repeats_of_one_resource() {
    let broker = Broker::start(&[]);
    let mut peer = broker.connect();
    let resource = DescribeConfigsResource {
        resource_type: 4,
        resource_name: "1".into(),
        configuration_keys: None,
    };
    let request = DescribeConfigsRequest {
        resources: vec![resource; 10_000],
        include_synonyms: true,
        include_documentation: true,
    };

    let response = peer.call(4, &request);

    assert_eq!(response.results.len(), 10_000);
    assert!(response.results[15].configs.len() > 100);
    let refused = |code: ErrorCode| code == ErrorCode::INVALID_REQUEST;
    assert!(
        response.results[16..]
            .iter()
            .all(|result| refused(result.error_code))
    );
}

#[test]
fn oversized_error_message_is_truncated() {
    let broker = Broker::start(&[]);
    let mut peer = broker.connect();
    let config = AlterableConfig {
        name: "k".repeat(32_767),
        value: Some("1".into()),
    };
    let request = AlterConfigsRequest {
        resources: vec![AlterConfigsResource {
            resource_type: 2,
            resource_name: "t".into(),
            configs: vec![config.clone(), config],
        }],
        validate_only: false,
    };

    let response = peer.call(1, &request);

    assert_eq!(response.responses[0].error_code, ErrorCode::INVALID_REQUEST);
    assert_eq!(
        response.responses[0].error_message.as_ref().map(String::len),
        Some(32_767)
    );
}

/// Builds a fetch that waits briefly for records that do not exist yet.
pub fn long_poll_fetch(topic: &str) -> FetchRequest {
    waiting_fetch(topic, 300, 1000)
}
