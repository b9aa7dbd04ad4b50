//! Tests for dynamic broker configuration.

use std::collections::BTreeMap;

use ids::BrokerId;
use metadata::record::ConfigResource;

use crate::typed_key::keys;
use crate::{ConfigErrorKind, NodeConfig, listener_value, parse_per_ip_limits, validate_override};

const ONE: ConfigResource = ConfigResource::Broker(BrokerId(1));
const ALL: ConfigResource = ConfigResource::ClusterDefault;

#[test]
fn dynamic_keys_can_be_set_per_broker_and_cluster_wide() {
    for (key, value) in [
        ("message.max.bytes", "2000000"),
        ("log.retention.ms", "-2"),
        ("num.io.threads", "9"),
        ("max.connections", "1"),
        ("max.connections.per.ip.overrides", "127.0.0.1:5,::1:0"),
        ("listener.name.out.max.connection.creation.rate", "7"),
    ] {
        assert_eq!(validate_override(&ONE, key, value), Ok(()), "{key}");
        assert_eq!(validate_override(&ALL, key, value), Ok(()), "{key}");
    }
}

#[test]
fn unknown_key_is_accepted_as_an_override() {
    assert_eq!(validate_override(&ALL, "nonsense", "1"), Ok(()));
    assert_eq!(validate_override(&ONE, "retention.ms", "1"), Ok(()));
}

#[test]
fn static_keys_and_invalid_values_are_rejected_as_overrides() {
    for (key, value, problem) in [
        ("log.dirs", "/x", ConfigErrorKind::OutOfRange),
        ("node.id", "9", ConfigErrorKind::OutOfRange),
        ("num.partitions", "2", ConfigErrorKind::OutOfRange),
        (
            "listeners",
            "PLAINTEXT://127.0.0.1:1",
            ConfigErrorKind::OutOfRange,
        ),
        ("broker.session.timeout.ms", "5000", ConfigErrorKind::OutOfRange),
        ("num.io.threads", "x", ConfigErrorKind::WrongType),
        ("num.io.threads", "0", ConfigErrorKind::OutOfRange),
        ("max.connections", "0", ConfigErrorKind::OutOfRange),
        ("compression.type", "lz5", ConfigErrorKind::OutOfRange),
        ("log.cleanup.policy", "foo", ConfigErrorKind::OutOfRange),
        ("sasl.enabled.mechanisms", "PLAIN", ConfigErrorKind::OutOfRange),
        (
            "listener.name.x.plain.sasl.jaas.config",
            "hunter2",
            ConfigErrorKind::OutOfRange,
        ),
        ("max.connection.creation.rate", "0", ConfigErrorKind::OutOfRange),
        (
            "listener.name.out.max.connections",
            "0",
            ConfigErrorKind::OutOfRange,
        ),
        (
            "listener.name.out.max.connections.per.ip",
            "1",
            ConfigErrorKind::OutOfRange,
        ),
        (
            "max.connections.per.ip.overrides",
            "orders:5",
            ConfigErrorKind::OutOfRange,
        ),
        (
            "listener.name.out.max.connection.creation.rate",
            "x",
            ConfigErrorKind::WrongType,
        ),
        (
            "leader.replication.throttled.rate",
            "-5",
            ConfigErrorKind::OutOfRange,
        ),
    ] {
        for resource in [&ONE, &ALL] {
            let error = validate_override(resource, key, value).unwrap_err();
            assert_eq!((error.key.as_str(), error.kind), (key, problem));
        }
    }
}

#[test]
fn keystore_location_is_rejected_as_a_cluster_default() {
    assert!(validate_override(&ALL, "ssl.keystore.location", "here").is_err());
}

#[test]
fn listener_value_beats_the_broker_value_in_any_layer() {
    const RATE: &str = "max.connection.creation.rate";
    let pairs = |pairs: &[(&str, &str)]| -> BTreeMap<String, String> {
        let owned = |(key, value): &(&str, &str)| ((*key).to_owned(), (*value).to_owned());
        pairs.iter().map(owned).collect()
    };
    let sets = [
        ("process.roles", "broker"),
        ("node.id", "1"),
        (RATE, "50"),
        ("listener.name.out.max.connection.creation.rate", "5"),
    ];
    let sets = sets.map(|(key, value)| (key.to_owned(), value.to_owned()));
    let node = NodeConfig::resolve(None, &[], &sets).expect("they are right");
    assert_eq!(node.warnings(), []);
    let (nothing, all) = (
        pairs(&[]),
        pairs(&[("listener.name.out.max.connection.creation.rate", "7")]),
    );
    let overrides = pairs(&[
        ("listener.name.out.max.connection.creation.rate", "9"),
        (RATE, "60"),
    ]);
    for (listener, overrides, cluster, rate) in [
        ("OUT", &nothing, &nothing, 5),
        ("OUT", &nothing, &all, 7),
        ("OUT", &overrides, &all, 9),
        ("IN", &nothing, &all, 50),
        ("IN", &overrides, &all, 60),
    ] {
        let value = listener_value(
            keys::MAX_CONNECTION_CREATION_RATE,
            listener,
            &node,
            overrides,
            cluster,
        );
        assert_eq!(value, rate, "{listener}");
    }
}

#[test]
fn per_ip_limits_accept_ipv4_and_ipv6() {
    let limits = parse_per_ip_limits(" 10.0.0.7:100, ::1:5,::ffff:10.0.0.8:0").expect("they are right");
    let actual: Vec<(String, u32)> = limits
        .into_iter()
        .map(|(address, count)| (address.to_string(), count))
        .collect();
    let expected = [("10.0.0.7", 100), ("10.0.0.8", 0), ("::1", 5)];
    assert_eq!(
        actual,
        expected.map(|(address, count)| (address.to_owned(), count))
    );
    for wrong in [
        "10.0.0.7",
        "10.0.0.7:-1",
        "10.0.0.7:many",
        "orders.example:5",
        ":5",
    ] {
        assert!(parse_per_ip_limits(wrong).is_err(), "{wrong}");
    }
}
