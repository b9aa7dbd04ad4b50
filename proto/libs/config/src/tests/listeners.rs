//! Tests for the validation of listeners and voters, and for the key that each error names (BC-055).

use super::{broker, controller};
use crate::{BrokerSettings, ConfigError, ConfigErrorKind, ControllerSettings};

fn broker_errors(extra: &[(&str, &str)]) -> Vec<ConfigError> {
    let node = broker(extra).unwrap();
    BrokerSettings::from_config(&node).unwrap_err()
}

fn controller_errors(extra: &[(&str, &str)]) -> Vec<ConfigError> {
    let node = controller(extra).unwrap();
    ControllerSettings::from_config(&node).unwrap_err()
}

fn single_error(errors: &[ConfigError]) -> (&str, ConfigErrorKind) {
    assert_eq!(errors.len(), 1, "{errors:?}");
    (errors[0].key.as_str(), errors[0].kind)
}

#[test]
fn broker_listeners_have_bind_and_advertised_addresses() {
    let node = broker(&[
        (
            "listeners",
            "PLAINTEXT://127.0.0.1:9092,inside://[::1]:0,SECRET://:9094",
        ),
        (
            "advertised.listeners",
            "PLAINTEXT://broker.example:19092,INSIDE://:0",
        ),
        (
            "listener.security.protocol.map",
            "PLAINTEXT:PLAINTEXT,INSIDE:PLAINTEXT,SECRET:PLAINTEXT,OUTSIDE:SSL",
        ),
        ("inter.broker.listener.name", "inside"),
    ])
    .unwrap();

    let settings = BrokerSettings::from_config(&node).unwrap();

    assert_eq!(settings.inter_broker_listener, "INSIDE");
    let [plain, inside, secret] = &settings.listeners[..] else {
        panic!("{:?}", settings.listeners)
    };
    let advertised = plain.advertised.as_ref().unwrap();
    assert_eq!(
        (advertised.host.as_deref(), advertised.port),
        (Some("broker.example"), Some(19092))
    );
    assert_eq!((inside.bind.host.as_deref(), inside.bind.port), (Some("::1"), 0));
    let advertised = inside.advertised.as_ref().unwrap();
    assert_eq!((advertised.host.as_deref(), advertised.port), (None, None));
    assert_eq!(
        (secret.bind.host.as_deref(), secret.advertised.as_ref()),
        (None, None)
    );
}

#[test]
fn wildcard_address_is_never_advertised() {
    for provided in [
        ("advertised.listeners", "PLAINTEXT://0.0.0.0:9092"),
        ("listeners", "PLAINTEXT://0.0.0.0:9092"),
        ("listeners", "PLAINTEXT://[::]:9092"),
    ] {
        assert_eq!(
            single_error(&broker_errors(&[provided])),
            ("advertised.listeners", ConfigErrorKind::Conflict),
            "{provided:?}"
        );
    }
}

#[test]
fn invalid_listener_settings_are_rejected_by_key() {
    use ConfigErrorKind::{Conflict, OutOfRange, WrongType};
    let cases = [
        ("listeners", "127.0.0.1:9092", WrongType),
        ("listeners", "PLAINTEXT://127.0.0.1", WrongType),
        ("listeners", "PLAINTEXT://127.0.0.1:99999", WrongType),
        ("listeners", "PLAINTEXT://::1:9092", WrongType),
        ("listeners", "://x:9092", WrongType),
        ("listeners", "PLAINTEXT://:9092,PLAINTEXT://:9093", Conflict),
        ("listeners", "PLAINTEXT://:9092,plaintext://:9093", Conflict),
        ("listeners", "OTHER://:9093,PLAINTEXT://:9092", Conflict),
        (
            "listener.security.protocol.map",
            "PLAINTEXT:PLAINTEXT,X:TLS",
            OutOfRange,
        ),
        ("advertised.listeners", "PLAINTEXT://a:1,OTHER://b:2", Conflict),
        ("inter.broker.listener.name", "OTHER", Conflict),
        ("controller.listener.names", "PLAINTEXT", Conflict),
        ("controller.quorum.voters", "127.0.0.1:19091", WrongType),
        ("controller.quorum.voters", "1@127.0.0.1", WrongType),
        ("controller.quorum.voters", "1@127.0.0.1:0", WrongType),
        ("controller.quorum.voters", "-1@127.0.0.1:5", WrongType),
        ("controller.quorum.voters", "1@0.0.0.0:5", Conflict),
        ("controller.quorum.voters", "1@a:5,1@b:5", Conflict),
        ("controller.quorum.voters", "1@a:5,2@a:5", Conflict),
        ("controller.quorum.voters", "7@a:5", Conflict),
        ("cluster.id", "a b", OutOfRange),
        ("broker.heartbeat.interval.ms", "9000", Conflict),
        ("replica.fetch.wait.max.ms", "0", OutOfRange),
        ("replica.socket.timeout.ms", "400", Conflict),
        ("default.replication.factor", "0", OutOfRange),
        ("default.replication.factor", "40000", OutOfRange),
    ];
    for (key, value, problem) in cases {
        assert_eq!(
            single_error(&broker_errors(&[(key, value)])),
            (key, problem),
            "{key}={value}"
        );
    }
}

#[test]
fn two_listeners_share_a_port_only_as_ipv4_and_ipv6() {
    let map = (
        "listener.security.protocol.map",
        "PLAINTEXT:PLAINTEXT,SIX:PLAINTEXT",
    );
    let clash = ("listeners", "PLAINTEXT://127.0.0.1:9092,SIX://127.0.0.2:9092");
    assert_eq!(
        single_error(&broker_errors(&[map, clash])),
        ("listeners", ConfigErrorKind::Conflict)
    );
    let pair = ("listeners", "PLAINTEXT://127.0.0.1:9092,SIX://[::1]:9092");
    BrokerSettings::from_config(&broker(&[map, pair]).unwrap()).unwrap();
}

#[test]
fn inter_broker_listener_and_protocol_are_mutually_exclusive() {
    let both = [
        ("inter.broker.listener.name", "PLAINTEXT"),
        ("security.inter.broker.protocol", "PLAINTEXT"),
    ];
    assert_eq!(
        single_error(&broker_errors(&both)),
        ("inter.broker.listener.name", ConfigErrorKind::Conflict)
    );
}

#[test]
fn a_broker_finds_the_controllers_by_voters_or_by_bootstrap_servers() {
    let node = broker(&[
        ("controller.quorum.voters", ""),
        ("controller.quorum.bootstrap.servers", "a:1, [::1]:2"),
    ])
    .unwrap();
    let found = BrokerSettings::from_config(&node).unwrap().controllers;
    let seen: Vec<_> = found
        .iter()
        .map(|at| (at.id, at.host.as_str(), at.port))
        .collect();
    assert_eq!(seen, [(None, "a", 1), (None, "::1", 2)]);

    let neither = broker_errors(&[("controller.quorum.voters", "")]);
    assert_eq!(
        single_error(&neither),
        ("controller.quorum.voters", ConfigErrorKind::Missing)
    );
}

#[test]
fn a_controller_is_among_its_voters_and_has_only_its_own_listeners() {
    let cases = [
        (
            "controller.quorum.voters",
            "2@127.0.0.1:19092",
            ConfigErrorKind::Conflict,
        ),
        ("controller.quorum.voters", "", ConfigErrorKind::Missing),
        (
            "listeners",
            "PLAINTEXT://127.0.0.1:9092",
            ConfigErrorKind::Conflict,
        ),
        ("controller.listener.names", "OTHER", ConfigErrorKind::Conflict),
        (
            "controller.quorum.election.timeout.ms",
            "20",
            ConfigErrorKind::OutOfRange,
        ),
    ];
    for (key, value, problem) in cases {
        let errors = controller_errors(&[(key, value)]);
        assert_eq!(errors[0].kind, problem, "{key}={value}: {errors:?}");
    }
    let settings = ControllerSettings::from_config(&controller(&[]).unwrap()).unwrap();
    assert_eq!(
        settings.voters.iter().map(|voter| voter.id.0).collect::<Vec<_>>(),
        [1, 2]
    );
    assert_eq!(settings.listeners[0].bind.name, "CONTROLLER");
}
