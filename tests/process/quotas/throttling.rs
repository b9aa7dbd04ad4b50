//! Clients that exceed their quotas. One-hour windows make the tests independent of timing: a throttled connection
//! stays muted for the rest of the test.
#![cfg(feature = "ci")]

use std::time::{Duration, Instant};

use harness::single_broker::{Broker, Connection, cli_request};
use metadata::record::{ConfigResource, Record};
use metadata::security::{EntityName, QuotaEntity, QuotaKey, Rate};
use wire::messages::fetch::{FetchPartition, FetchTopic};
use wire::messages::{ApiVersionsRequest, FetchRequest, FetchResponse, MetadataRequest, ProduceRequest};
use wire::{BrokerSecret, ErrorCode};

use crate::authentication::brokers::{EARLIER_INCARNATION, SECRET, TWO_LISTENERS, UNTAGGED_SECRET};
use crate::monitoring::broker_metrics;
use crate::protocol::frames::{create_topic, produce_request};

const HOURLY_WINDOWS: [&str; 2] = ["quota.window.num=2", "quota.window.size.seconds=3600"];
const TWO_HOURS_MS: i32 = 7_200_000;
/// More than an hour's allowance at one byte per second.
const OVER_QUOTA_BYTES: usize = 20_000;

fn client(name: &str) -> QuotaEntity {
    QuotaEntity::Client(EntityName::Named(name.to_owned()))
}

/// Commits records and waits until the broker has applied them.
fn commit(broker: &Broker, records: Vec<Record>) {
    let end = broker.controller().append(records);
    create_topic(&mut broker.connect_as("setup"), &format!("after-{end}"));
}

fn set_quota(broker: &Broker, entity: QuotaEntity, key: QuotaKey, rate: f64) {
    let rate = Rate::new(rate);
    commit(broker, vec![Record::QuotaSet { entity, key, rate }]);
}

fn fetch_request(topic: &str, offset: i64) -> FetchRequest {
    FetchRequest {
        max_wait_ms: 0,
        topics: vec![FetchTopic {
            topic: topic.into(),
            partitions: vec![FetchPartition {
                fetch_offset: offset,
                partition_max_bytes: 1 << 20,
                ..Default::default()
            }],
            ..Default::default()
        }],
        max_bytes: 1 << 20,
        ..Default::default()
    }
}

fn bytes_in(response: &FetchResponse) -> usize {
    let partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
    partitions.map(|partition| partition.records.size()).sum()
}

/// Sends a request and checks that it gets no response while other clients are served.
fn is_muted(broker: &Broker, peer: &mut Connection) -> bool {
    peer.send_request(0, &ApiVersionsRequest::default());
    let mut other = broker.connect_as("other");
    let is_served =
        (0..50).all(|_| other.call(0, &ApiVersionsRequest::default()).error_code == ErrorCode::NONE);
    is_served && peer.has_nothing_to_read()
}

/// BC-156: the producer ignores the throttle time and sends again at once.
#[test]
fn producer_over_quota_gets_an_immediate_response_and_is_muted() {
    let broker = Broker::start(&[
        HOURLY_WINDOWS[0],
        HOURLY_WINDOWS[1],
        "metrics.listener=127.0.0.1:0",
    ]);
    create_topic(&mut broker.connect(), "orders");
    set_quota(&broker, client("greedy"), QuotaKey::ProducerByteRate, 1.0);
    let mut greedy = broker.connect_as("greedy");

    // The second request is in the socket before the first gets its response.
    greedy.send_request(9, &produce_request("orders", &[b'x'; OVER_QUOTA_BYTES]));
    greedy.send_request(9, &produce_request("orders", b"behind it"));
    let (_, response) = greedy.receive::<ProduceRequest>(9);

    let partition = &response.responses[0].partition_responses[0];
    assert_eq!(
        (partition.error_code, partition.base_offset),
        (ErrorCode::NONE, 0)
    );
    let throttle_ms = response.throttle_time_ms;
    assert!(throttle_ms > TWO_HOURS_MS, "{throttle_ms} ms");
    assert!(is_muted(&broker, &mut greedy));
    let polite = broker
        .connect_as("polite")
        .call(9, &produce_request("orders", b"next"));
    assert_eq!(polite.throttle_time_ms, 0);
    let offset = polite.responses[0].partition_responses[0].base_offset;
    assert_eq!(offset, 1, "what was behind it is not taken in");
    broker_metrics::wait_for_metrics(
        &broker,
        &[
            ("millrace_throttled_clients{quota=\"producer_byte_rate\"}", 1.0),
            (
                "kafka_network_requestmetrics_throttletimems_count{request=\"Produce\"}",
                1.0,
            ),
        ],
    );
}

/// Returns for each listener whether a write with a broker's client ID and this secret is exempt from the quota.
fn exemptions(registered: &str, secret: Option<BrokerSecret>) -> [bool; 2] {
    let broker = Broker::start(&[HOURLY_WINDOWS, TWO_LISTENERS].concat());
    broker.controller().register_peer(registered);
    create_topic(&mut broker.connect(), "orders");
    let name = "millrace-replica";
    set_quota(&broker, client(name), QuotaKey::ProducerByteRate, 1.0);

    [0, 1].map(|listener| {
        let mut peer = broker.connect_to(listener).with_client_id(name);
        peer.broker_secret = secret;
        let response = peer.try_call(9, &produce_request("orders", &[b'x'; OVER_QUOTA_BYTES]));
        response.is_some_and(|response| response.throttle_time_ms == 0)
    })
}

#[test]
fn broker_is_recognised_by_its_secret_only_where_it_connects() {
    let (secret, incarnation) = SECRET;
    assert_eq!(exemptions(incarnation, Some(secret)), [true, false]);
    assert_eq!(exemptions(incarnation, None), [false, false]);
}

#[test]
fn broker_whose_secret_names_no_listener_is_recognised_on_every_listener() {
    let (secret, incarnation) = UNTAGGED_SECRET;
    assert_eq!(exemptions(incarnation, Some(secret)), [true, true]);
}

#[test]
fn broker_of_an_earlier_release_is_recognised_only_on_the_inter_broker_listener() {
    assert_eq!(exemptions(EARLIER_INCARNATION, None), [true, false]);
}

#[test]
fn acks_0_producer_over_quota_is_muted() {
    let broker = Broker::start(&HOURLY_WINDOWS);
    create_topic(&mut broker.connect(), "orders");
    set_quota(&broker, client("greedy"), QuotaKey::ProducerByteRate, 1.0);
    let mut greedy = broker.connect_as("greedy");

    let unanswered = |value: &[u8]| ProduceRequest {
        acks: 0,
        ..produce_request("orders", value)
    };
    greedy.send_request(9, &unanswered(&[b'x'; OVER_QUOTA_BYTES]));
    greedy.send_request(9, &unanswered(b"behind it"));
    let mut reader = broker.connect_as("reader");
    while bytes_in(&reader.call(11, &fetch_request("orders", 0))) == 0 {}

    assert!(is_muted(&broker, &mut greedy));
    assert_eq!(
        bytes_in(&reader.call(11, &fetch_request("orders", 1))),
        0,
        "what was behind it is not taken in"
    );
}

#[test]
fn consumer_over_quota_gets_one_batch_and_then_empty_responses() {
    let broker = Broker::start(&HOURLY_WINDOWS);
    create_topic(&mut broker.connect(), "orders");
    for _ in 0..3 {
        broker
            .connect()
            .call(9, &produce_request("orders", &[b'x'; OVER_QUOTA_BYTES]));
    }
    set_quota(&broker, client("greedy"), QuotaKey::ConsumerByteRate, 1.0);

    let mut greedy = broker.connect_as("greedy");
    let first = greedy.call(11, &fetch_request("orders", 0));
    assert!(
        (OVER_QUOTA_BYTES..2 * OVER_QUOTA_BYTES).contains(&bytes_in(&first)),
        "one batch, however large"
    );
    assert!(first.throttle_time_ms > 0);
    assert!(is_muted(&broker, &mut greedy));

    let mut second_peer = broker.connect_as("greedy");
    let nothing = second_peer.call(11, &fetch_request("orders", 1));
    assert_eq!(
        (nothing.error_code, nothing.responses.len()),
        (ErrorCode::NONE, 0)
    );
    assert!(nothing.throttle_time_ms > 0);
    assert!(is_muted(&broker, &mut second_peer));

    let other = broker.connect_as("other").call(11, &fetch_request("orders", 0));
    assert_eq!(other.throttle_time_ms, 0);
    assert!(bytes_in(&other) > 3 * OVER_QUOTA_BYTES);
}

#[test]
fn request_quota_applies_to_clients_but_not_brokers() {
    let broker = Broker::start(&HOURLY_WINDOWS);
    broker.controller().register_peer(SECRET.1);
    for name in ["busy", "millrace-replica"] {
        set_quota(&broker, client(name), QuotaKey::RequestPercentage, 1e-9);
    }
    let all = MetadataRequest::default();

    let mut busy = broker.connect_as("busy");
    let throttle_ms =
        std::iter::repeat_with(|| busy.call(9, &all).throttle_time_ms).find(|throttle_ms| *throttle_ms > 0);
    assert_eq!(throttle_ms, Some(TWO_HOURS_MS / 2), "a window");
    assert!(is_muted(&broker, &mut busy));

    let mut replica = broker.connect_as("millrace-replica");
    replica.broker_secret = Some(SECRET.0);
    let throttle_ms = (0..100).map(|_| replica.call(9, &all).throttle_time_ms);
    assert_eq!(throttle_ms.max(), Some(0));
}

#[test]
fn ip_connection_rate_quota_rejects_clients_but_not_brokers() {
    let broker = Broker::start(&["quota.window.num=1", "metrics.listener=127.0.0.1:0"]);
    broker.controller().register_peer(SECRET.1);
    let ip = QuotaEntity::Ip(EntityName::Named("127.0.0.1".into()));
    set_quota(&broker, ip, QuotaKey::ConnectionCreationRate, 1.0);

    let served = |name: &'static str, secret: Option<BrokerSecret>, count: usize| {
        let send = |_| {
            let mut peer = broker.connect_as(name);
            peer.broker_secret = secret;
            peer.send_request(3, &cli_request());
            peer
        };
        let peers: Vec<Connection> = (0..count).map(send).collect();
        peers.iter().filter(|peer| peer.has_response()).count()
    };

    for name in ["orders", "millrace", "millrace-replica"] {
        let clients = served(name, None, 100);
        assert!(
            clients < 100,
            "{clients} of 100 at once as {name}, where one a second may come"
        );
    }
    assert_eq!(served("millrace-replica", Some(SECRET.0), 20), 20);
    let (_, text) = broker.http_get("/metrics");
    let refused = "millrace_connections_refused_total{listener=\"PLAINTEXT\",reason=\"rate\"}";
    assert!(text.contains(refused), "{text}");
}

#[test]
fn listener_connection_rate_delays_new_connections() {
    let of_listener = "listener.name.plaintext.max.connection.creation.rate=1";
    let broker = Broker::start(&["quota.window.num=1", of_listener]);
    let started = Instant::now();
    for _ in 0..4 {
        broker.connect().call(0, &ApiVersionsRequest::default());
    }
    assert!(
        started.elapsed() > Duration::from_secs(2),
        "one a second, and one in advance"
    );
}

#[test]
fn listener_connection_limit_leaves_other_listeners_open() {
    let broker = Broker::start(&[
        "listeners=PLAINTEXT://127.0.0.1:0,OUT-1://127.0.0.1:0",
        "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,OUT-1:PLAINTEXT",
        "listener.name.out-1.max.connections=1",
    ]);
    let mut held = [broker.connect(), broker.connect(), broker.connect_to(1)];
    for peer in &mut held {
        peer.call(0, &ApiVersionsRequest::default());
    }
    assert!(broker.connect_to(1).is_closed());
}

#[test]
fn per_ip_connection_overrides_apply_and_can_change_at_run_time() {
    let overrides = "max.connections.per.ip.overrides";
    let broker = Broker::start(&[&format!("{overrides}=127.0.0.1:2")]);
    let mut held = [broker.connect(), broker.connect()];
    for peer in &mut held {
        peer.call(0, &ApiVersionsRequest::default());
    }
    assert!(broker.connect().is_closed());

    broker.controller().append(vec![Record::ConfigChanged {
        resource: ConfigResource::ClusterDefault,
        key: overrides.to_owned(),
        value: Some("127.0.0.1:3".to_owned()),
    }]);
    let started = Instant::now();
    while broker
        .connect()
        .try_call(0, &ApiVersionsRequest::default())
        .is_none()
    {
        assert!(
            started.elapsed() < Duration::from_secs(60),
            "the new limit does not hold"
        );
    }
}

/// Clients do not start a session from a response without partitions, and an open session must advance its epoch on a
/// throttled request.
#[test]
fn fetch_session_survives_throttled_empty_responses() {
    let broker = Broker::start(&HOURLY_WINDOWS);
    create_topic(&mut broker.connect(), "orders");
    broker
        .connect()
        .call(9, &produce_request("orders", &[b'x'; OVER_QUOTA_BYTES]));
    set_quota(&broker, client("greedy"), QuotaKey::ConsumerByteRate, 1.0);
    let send = |session_id, session_epoch| {
        let request = FetchRequest {
            session_id,
            session_epoch,
            ..fetch_request("orders", 0)
        };
        let response = broker.connect_as("greedy").call(11, &request);
        assert!(response.throttle_time_ms > 0);
        (response.error_code, response.session_id, response.responses.len())
    };

    let (error_code, session, partitions) = send(0, 0);
    assert_eq!((error_code, partitions), (ErrorCode::NONE, 1));
    assert_ne!(session, 0);
    for epoch in 1..4 {
        assert_eq!(send(session, epoch), (ErrorCode::NONE, session, 0));
    }
    assert_eq!(send(0, 0), (ErrorCode::NONE, 0, 0));
}

#[test]
fn a_muted_client_is_served_again_when_its_quota_is_raised_or_removed() {
    let broker = Broker::start(&HOURLY_WINDOWS);
    create_topic(&mut broker.connect(), "orders");
    broker
        .connect()
        .call(9, &produce_request("orders", &[b'x'; OVER_QUOTA_BYTES]));
    for (name, rate) in [("raised", Rate::new(1e9)), ("removed", None)] {
        let keys = [QuotaKey::ProducerByteRate, QuotaKey::ConsumerByteRate];
        keys.into_iter()
            .for_each(|key| set_quota(&broker, client(name), key, 1.0));
        let (mut producer, mut consumer) = (broker.connect_as(name), broker.connect_as(name));
        producer.call(9, &produce_request("orders", &[b'x'; OVER_QUOTA_BYTES]));
        consumer.call(12, &fetch_request("orders", 0));
        assert!(is_muted(&broker, &mut producer) && is_muted(&broker, &mut consumer));

        let entity = || client(name);
        commit(
            &broker,
            keys.map(|key| Record::QuotaSet {
                entity: entity(),
                key,
                rate,
            })
            .to_vec(),
        );

        for connection in [&mut producer, &mut consumer] {
            assert_eq!(
                connection.receive::<ApiVersionsRequest>(0).1.error_code,
                ErrorCode::NONE
            );
        }
    }
}
