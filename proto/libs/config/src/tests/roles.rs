//! Tests for broker and controller settings other than listeners.

use std::path::PathBuf;
use std::time::Duration;

use super::{broker, controller};
use crate::{
    BrokerSettings, ConfigErrorKind, ControllerSettings, Key, KeyState, NodeRoles, Scope, Value, catalogue,
};

type Overrides<'a> = &'a [(&'a str, &'a str)];

const fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

#[test]
fn a_broker_has_the_defaults_of_kafka() {
    let settings = BrokerSettings::from_config(&broker(&[]).unwrap()).unwrap();
    assert_eq!(settings.node_id.0, 7);
    assert_eq!(
        (settings.heartbeat_interval, settings.session_timeout),
        (ms(2000), ms(9000))
    );
    assert_eq!(settings.replica_lag_max, ms(30_000));
    assert_eq!(settings.limits.request_bytes_max, 104_857_600);
    assert_eq!(settings.limits.idle_timeout, Some(ms(600_000)));
    assert_eq!(settings.topics.partitions, 1);
    assert_eq!(settings.topics.replication_factor, 1);
    assert_eq!(settings.log_dirs, [PathBuf::from("/tmp/kafka-logs")]);
    assert_eq!(settings.listeners[0].bind.port, 9092);
}

#[test]
fn log_dirs_win_over_log_dir_and_the_metadata_has_its_own() {
    let node = broker(&[("log.dir", "/one"), ("log.dirs", "/two,/three")]).unwrap();
    let dirs = BrokerSettings::from_config(&node).unwrap().log_dirs;
    assert_eq!(dirs, [PathBuf::from("/two"), PathBuf::from("/three")]);

    let node = controller(&[("log.dirs", "/two")]).unwrap();
    assert_eq!(
        ControllerSettings::from_config(&node).unwrap().metadata_dir,
        PathBuf::from("/two")
    );
    let node = controller(&[("log.dirs", "/two"), ("metadata.log.dir", "/meta")]).unwrap();
    assert_eq!(
        ControllerSettings::from_config(&node).unwrap().metadata_dir,
        PathBuf::from("/meta")
    );
}

#[test]
fn negative_idle_time_disables_the_timeout() {
    let node = broker(&[("connections.max.idle.ms", "-1")]).unwrap();
    assert_eq!(
        BrokerSettings::from_config(&node).unwrap().limits.idle_timeout,
        None
    );
}

#[test]
fn election_timeouts_default_to_millrace_values() {
    let cases: &[(Overrides<'_>, u64, u64)] = &[
        (&[], 150, 300),
        (&[("controller.quorum.election.timeout.ms", "1000")], 1000, 2000),
        (&[("controller.quorum.election.timeout.ms", "120")], 120, 300),
        (&[("controller.quorum.fetch.timeout.ms", "2000")], 150, 2000),
        (&[("controller.quorum.fetch.timeout.ms", "240")], 120, 240),
        (
            &[
                ("controller.quorum.election.timeout.ms", "400"),
                ("controller.quorum.fetch.timeout.ms", "900"),
            ],
            400,
            900,
        ),
    ];
    for (provided, shortest, longest) in cases {
        let election = ControllerSettings::from_config(&controller(provided).unwrap())
            .unwrap()
            .election;
        assert_eq!(
            (election.min, election.max),
            (ms(*shortest), ms(*longest)),
            "{provided:?}"
        );
    }
    let inverted = [
        ("controller.quorum.election.timeout.ms", "900"),
        ("controller.quorum.fetch.timeout.ms", "900"),
    ];
    let errors = ControllerSettings::from_config(&controller(&inverted).unwrap()).unwrap_err();
    assert_eq!(errors[0].kind, ConfigErrorKind::Conflict);
}

#[test]
fn zero_disables_periodic_tasks() {
    let node = controller(&[
        ("metadata.max.idle.interval.ms", "0"),
        ("metadata.log.max.snapshot.interval.ms", "0"),
    ])
    .unwrap();
    let settings = ControllerSettings::from_config(&node).unwrap();
    assert_eq!((settings.idle_interval, settings.snapshots.age_max), (None, None));
    let settings = ControllerSettings::from_config(&controller(&[]).unwrap()).unwrap();
    assert_eq!(settings.idle_interval, Some(ms(500)));
    assert_eq!(settings.disconnect_grace, ms(1000));
}

#[test]
fn configuration_for_the_other_role_is_rejected() {
    let errors = ControllerSettings::from_config(&broker(&[]).unwrap()).unwrap_err();
    assert_eq!(errors.len(), 1, "nothing else in it can be right");
    assert_eq!(
        errors[0].to_string(),
        "process.roles=broker: conflict; must be controller, because this program is millrace-controller"
    );
    let errors = BrokerSettings::from_config(&controller(&[]).unwrap()).unwrap_err();
    assert_eq!(
        errors[0].to_string(),
        "process.roles=controller: conflict; must be broker, because this program is millrace-broker"
    );
}

/// Returns candidate values that differ from the key's default.
fn other_values(key: &Key) -> Vec<String> {
    match key.default_value() {
        Value::Boolean(flag) => vec![(!flag).to_string()],
        value => match value.integer() {
            Some(number) => [number / 2, number.saturating_mul(2), number.saturating_add(1), 7]
                .map(|other| other.to_string())
                .to_vec(),
            None => vec![
                "other".to_owned(),
                "/other".to_owned(),
                "127.0.0.1:9464".to_owned(),
            ],
        },
    }
}

/// Returns true if any candidate value changes the node's settings.
fn changes<S: PartialEq>(key: &Key, read: impl Fn(Overrides<'_>) -> Option<S>) -> bool {
    let defaults = read(&[]);
    assert!(defaults.is_some(), "a node starts with the defaults");
    let values = other_values(key);
    let mut variants = values
        .iter()
        .filter_map(|value| read(&[(key.name, value.as_str())]));
    variants.any(|settings| Some(settings) != defaults)
}

#[test]
fn the_role_of_a_key_names_every_node_that_acts_on_it() {
    let broker_config = |provided: Overrides<'_>| BrokerSettings::from_config(&broker(provided).ok()?).ok();
    let controller_config =
        |provided: Overrides<'_>| ControllerSettings::from_config(&controller(provided).ok()?).ok();
    let served = |key: &&Key| key.state == KeyState::Supported;
    let (mut brokers, mut controllers) = (0, 0);
    for key in catalogue().keys(Scope::Node).filter(served) {
        let roles = key.roles.unwrap_or_else(|| panic!("{}: no role", key.name));
        if changes(key, broker_config) {
            assert_ne!(roles, NodeRoles::Controllers, "{}: a broker acts on it", key.name);
            brokers += 1;
        }
        if changes(key, controller_config) {
            assert_ne!(roles, NodeRoles::Brokers, "{}: a controller acts on it", key.name);
            controllers += 1;
        }
    }
    assert!(brokers > 20, "{brokers} keys of brokers seen at work");
    assert!(controllers > 12, "{controllers} keys of controllers seen at work");
}

#[test]
fn unsupported_keys_have_no_role() {
    let idle = |key: &&Key| key.state != KeyState::Supported;
    for key in catalogue().keys(Scope::Node).filter(idle) {
        assert_eq!(key.roles, None, "{}", key.name);
    }
}

#[test]
fn an_internal_segment_size_that_no_topic_accepts_is_rejected() {
    for key in [
        "offsets.topic.segment.bytes",
        "transaction.state.log.segment.bytes",
    ] {
        let settings = |size| BrokerSettings::from_config(&broker(&[(key, size)]).unwrap());

        let errors = settings("1048575").unwrap_err();

        assert!(errors[0].to_string().starts_with(&format!("{key}=1048575")));
        assert!(errors[0].allowed.contains("1048576"));
        assert!(settings("1048576").is_ok());
    }
}
