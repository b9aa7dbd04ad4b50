//! Tests for merging the file, the environment and `--set`, and for each kind of error.

use proptest::prelude::*;

use super::{broker, controller, pairs};
use crate::typed_key::keys;
use crate::{
    BrokerSettings, ConfigErrorKind, ConfigWarning, KeyState, NodeConfig, NodeId, Role, Scope, ValueOrigin,
    ValueType, catalogue,
};

#[test]
fn the_command_line_wins_over_the_environment_and_both_over_the_file() {
    let file = "process.roles=broker\nnode.id=1\nnum.partitions=2\nbroker.rack=file\nfetch.max.bytes=2000\n";
    let env = pairs(&[
        ("MILLRACE_CONF_NUM_PARTITIONS", "3"),
        ("MILLRACE_CONF_BROKER_RACK", "env"),
        ("PATH", "/bin"),
    ]);
    let sets = pairs(&[("num.partitions", "4")]);

    let node = NodeConfig::resolve(Some(file), &env, &sets).unwrap();

    assert_eq!(node.get(keys::NUM_PARTITIONS), 4);
    assert_eq!(node.origin("num.partitions"), Some(ValueOrigin::CommandLine));
    assert_eq!(node.get(keys::BROKER_RACK).as_deref(), Some("env"));
    assert_eq!(node.origin("broker.rack"), Some(ValueOrigin::Environment));
    assert_eq!(node.get(keys::FETCH_MAX_BYTES), 2000);
    assert_eq!(node.origin("fetch.max.bytes"), Some(ValueOrigin::File));
    assert_eq!((node.role(), node.node_id()), (Role::Broker, NodeId(1)));
}

#[test]
fn last_value_of_a_duplicate_key_wins() {
    let node = broker(&[("num.partitions", "3"), ("num.partitions", "5")]).unwrap();
    assert_eq!(node.get(keys::NUM_PARTITIONS), 5);
}

#[test]
fn an_error_is_one_line_with_key_value_and_what_is_allowed() {
    let cases = [
        (
            "num.partitions",
            "0",
            ConfigErrorKind::OutOfRange,
            "num.partitions=0: not allowed; must be an integer of 1 or more",
        ),
        (
            "num.partitions",
            "many",
            ConfigErrorKind::WrongType,
            "num.partitions=many: wrong type; must be an integer of 1 or more",
        ),
        (
            "compression.type",
            "lz5",
            ConfigErrorKind::OutOfRange,
            "compression.type=lz5: not allowed; must be one of uncompressed, zstd, lz4, snappy, gzip, producer",
        ),
        (
            "num.partition",
            "1\n2",
            ConfigErrorKind::UnknownKey,
            "num.partition=1\\n2: unknown key; did you mean num.partitions?",
        ),
        (
            "zookeeper.connect",
            "a\nb",
            ConfigErrorKind::UnknownKey,
            "zookeeper.connect: unknown key; neither Kafka nor Millrace has this key; `millrace \
             keys` lists the valid keys",
        ),
        (
            "log.flush.scheduler.interval.ms",
            "1000",
            ConfigErrorKind::Unsupported,
            "log.flush.scheduler.interval.ms=1000: refused; Millrace does not support this feature and cannot \
             safely ignore it; the value must be 9223372036854775807",
        ),
        (
            "auto.create.topics.enable",
            "yes",
            ConfigErrorKind::WrongType,
            "auto.create.topics.enable=yes: wrong type; must be true or false",
        ),
        (
            "log.cleaner.min.cleanable.ratio",
            "1.01",
            ConfigErrorKind::OutOfRange,
            "log.cleaner.min.cleanable.ratio=1.01: not allowed; must be a number from 0.0 to 1.0",
        ),
    ];
    expect_lines(&cases);
}

#[test]
fn conflict_is_reported_under_the_key_to_fix() {
    let cases = [
        (
            "process.roles",
            "broker,controller",
            ConfigErrorKind::Conflict,
            "process.roles=broker,controller: conflict; set only one role: broker and controller are \
             separate programs and run as separate processes",
        ),
        (
            "process.roles",
            "conductor",
            ConfigErrorKind::OutOfRange,
            "process.roles=conductor: not allowed; must be broker or controller",
        ),
        (
            "broker.id",
            "8",
            ConfigErrorKind::Conflict,
            "broker.id=8: conflict; must equal node.id, or be unset",
        ),
    ];
    expect_lines(&cases);
}

/// Asserts that each key and value gives exactly one error, of this kind and with this message.
fn expect_lines(cases: &[(&str, &str, ConfigErrorKind, &str)]) {
    for &(key, value, problem, line) in cases {
        let errors = broker(&[(key, value)]).unwrap_err();
        assert_eq!(errors.len(), 1, "{key}={value}: {errors:?}");
        assert_eq!(errors[0].kind, problem, "{key}={value}");
        assert_eq!(errors[0].to_string(), line);
    }
}

#[test]
fn process_roles_and_node_id_are_required() {
    let errors = NodeConfig::resolve(None, &[], &[]).unwrap_err();
    let lines: Vec<String> = errors.iter().map(ToString::to_string).collect();
    assert_eq!(
        lines,
        [
            "process.roles: missing; set it to broker or controller",
            "node.id: missing; set it to an integer of 0 or more",
        ]
    );
}

#[test]
fn a_wrong_node_id_is_not_also_missing() {
    let errors = NodeConfig::resolve(Some("process.roles=broker\nnode.id=-3\n"), &[], &[]).unwrap_err();
    assert_eq!(errors.len(), 1, "{errors:?}");
    assert_eq!(errors[0].kind, ConfigErrorKind::OutOfRange);
}

#[test]
fn broker_id_can_replace_node_id() {
    let node = NodeConfig::resolve(Some("process.roles=broker\nbroker.id=5\n"), &[], &[]).unwrap();
    assert_eq!(node.node_id(), NodeId(5));
}

#[test]
fn variable_for_an_unknown_key_is_an_error() {
    let env = pairs(&[("MILLRACE_CONF_NODE_IDD", "1")]);
    let errors = NodeConfig::resolve(Some("process.roles=broker\nnode.id=1\n"), &env, &[]).unwrap_err();
    assert_eq!(
        (errors[0].key.as_str(), errors[0].kind),
        ("MILLRACE_CONF_NODE_IDD", ConfigErrorKind::UnknownKey)
    );
}

#[test]
fn a_broken_escape_names_its_line() {
    let errors = NodeConfig::resolve(Some("process.roles=broker\nnode.id=\\u12\n"), &[], &[]).unwrap_err();
    assert_eq!(
        errors[0].to_string(),
        "line 2: unreadable; \\u must be followed by four hexadecimal digits; write a literal \
         backslash, as in a path, twice"
    );
}

/// Returns a valid value for the key that is not its default.
fn another_value(key: &crate::Key) -> String {
    let candidates: &[&str] = match key.value_type {
        ValueType::Boolean => &["true", "false"],
        ValueType::Int | ValueType::Short | ValueType::Long => {
            &["1", "2", "3", "7", "300", "6000", "30001", "600001", "9000000"]
        }
        ValueType::Double => &["0.25"],
        ValueType::List => &["compact", "uniform", "classic", "mine"],
        _ => &[
            "mine",
            "SSL",
            "required",
            "RS256",
            "ES256",
            "UPGRADE",
            "zstd",
            "LogAppendTime",
        ],
    };
    let fits = |text: &&&str| key.parse(text).is_ok_and(|value| value != key.default_value());
    let found = candidates
        .iter()
        .find(fits)
        .unwrap_or_else(|| panic!("no other value for {}", key.name));
    (*found).to_owned()
}

#[test]
fn every_ignored_key_is_accepted_with_one_warning() {
    for key in catalogue()
        .keys(Scope::Node)
        .filter(|key| key.state == KeyState::Ignored)
    {
        let node = broker(&[(key.name, &another_value(key))]).unwrap();
        assert_eq!(
            node.warnings(),
            [ConfigWarning {
                hint: None,
                key: key.name.to_owned()
            }]
        );
        let line = format!("{} is a Kafka key that has no effect in Millrace", key.name);
        assert_eq!(node.warnings()[0].to_string(), line);
    }
}

#[test]
fn every_rejected_key_is_accepted_only_at_its_safe_value() {
    for key in catalogue()
        .keys(Scope::Node)
        .filter(|key| key.state == KeyState::Rejected)
    {
        let errors = broker(&[(key.name, &another_value(key))]).unwrap_err();
        assert_eq!(
            (errors.len(), errors[0].kind),
            (1, ConfigErrorKind::Unsupported),
            "{errors:?}"
        );
        if let Some(safe_value) = key.safe_value {
            let node = broker(&[(key.name, safe_value)]).unwrap();
            assert_eq!(node.warnings(), [], "{}", key.name);
        }
    }
}

#[test]
fn no_secret_is_shown_in_an_error() {
    let errors = broker(&[
        ("create.topic.policy.class.name", "x"),
        ("delegation.token.master.key", "hunter2"),
    ])
    .unwrap_err();
    let text: String = errors.iter().map(ToString::to_string).collect();
    assert_eq!(errors.len(), 2);
    assert!(!text.contains("hunter2"), "{text}");
}

#[test]
fn a_secret_is_not_shown_under_a_misspelt_name_either() {
    for name in [
        "ssl.keystore.pasword",
        "ssl.keystore.passwort",
        "listener.name.ssl.ssl.truststore.pasword",
        "MILLRACE_CONF_SSL_KEY_PASWORD",
    ] {
        let errors = broker(&[(name, "hunter2")]).unwrap_err();
        assert_eq!(errors[0].kind, ConfigErrorKind::UnknownKey);
        assert_eq!(errors[0].value, None, "{name}");
    }
    let plain = broker(&[("log.retention.hour", "24")]).unwrap_err();
    assert_eq!(plain[0].value.as_deref(), Some("24"));
}

#[test]
fn listener_keys_are_ignored_or_rejected_like_the_base_key() {
    let node = broker(&[("listener.name.plaintext.num.network.threads", "3")]).unwrap();
    assert_eq!(
        node.warnings(),
        [ConfigWarning {
            hint: None,
            key: "listener.name.plaintext.num.network.threads".to_owned()
        }]
    );
    for rejected_key in [
        "listener.name.x.ssl.engine.factory.class",
        "listener.name.x.sasl.oauthbearer.assertion.file",
    ] {
        assert_eq!(
            broker(&[(rejected_key, "v")]).unwrap_err()[0].kind,
            ConfigErrorKind::Unsupported
        );
    }
    assert_eq!(
        broker(&[("listener.name.x.nonsense", "v")]).unwrap_err()[0].kind,
        ConfigErrorKind::UnknownKey
    );
}

#[test]
fn numbers_booleans_and_lists_parse_as_in_kafka() {
    let node = broker(&[
        ("num.partitions", " +7 "),
        ("auto.create.topics.enable", "FALSE"),
        ("log.cleanup.policy", "delete , compact,delete"),
    ])
    .unwrap();
    assert_eq!(node.get(keys::NUM_PARTITIONS), 7);
    assert!(!node.get(keys::AUTO_CREATE_TOPICS_ENABLE));
    assert_eq!(node.get(keys::LOG_CLEANUP_POLICY), ["delete", "compact"]);
}

#[test]
fn typical_kafka_file_configures_a_broker() {
    let file = "\
        # The identity of this node\nprocess.roles=broker\nnode.id=4\ncontroller.quorum.voters=1@ctl-1:9093,2@ctl-2:9093\n\
        listeners=PLAINTEXT://:9092\ninter.broker.listener.name=PLAINTEXT\nadvertised.listeners=PLAINTEXT://kafka-4:9092\n\
        controller.listener.names=CONTROLLER\n\
        listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL\n\
        num.network.threads=3\nnum.io.threads=8\nsocket.send.buffer.bytes=102400\nsocket.receive.buffer.bytes=102400\n\
        socket.request.max.bytes=104857600\nlog.dirs=/var/lib/kafka\nnum.partitions=1\nnum.recovery.threads.per.data.dir=1\n\
        offsets.topic.replication.factor=1\ntransaction.state.log.replication.factor=1\nlog.retention.hours=168\n\
        log.segment.bytes=1073741824\nlog.retention.check.interval.ms=300000\n";
    let node = NodeConfig::resolve(Some(file), &[], &[]).unwrap();
    let settings = BrokerSettings::from_config(&node).unwrap();
    assert_eq!(settings.controllers.len(), 2);
    assert_eq!(settings.listeners[0].bind.host, None);
}

#[test]
fn a_bare_node_has_every_default() {
    let node = NodeConfig::with_defaults(Role::Controller, NodeId(3));
    assert_eq!(node.get(keys::BROKER_SESSION_TIMEOUT_MS), 9000);
    assert_eq!(node.get(keys::LOG_RETENTION_MS), None);
    assert_eq!(node.provided().count(), 0);
}

#[test]
fn minimal_configuration_of_each_role_has_no_warnings() {
    assert_eq!(broker(&[]).unwrap().warnings(), []);
    assert_eq!(controller(&[]).unwrap().warnings(), []);
}

proptest! {
    #[test]
    fn no_text_makes_the_reader_panic(text in any::<String>(), key in any::<String>(), value in any::<String>()) {
        let _ = NodeConfig::resolve(Some(&text), &[(format!("MILLRACE_CONF_{key}"), value.clone())], &[(key, value)]);
    }

    #[test]
    fn no_value_of_any_key_makes_the_settings_panic(
        index in any::<prop::sample::Index>(),
        value in "[-+0-9a-zA-Z.,:/@\\[\\]*_ ]{0,24}",
    ) {
        let keys: Vec<&str> = catalogue().keys(Scope::Node).map(|key| key.name).collect();
        let provided = [(*index.get(&keys), value.as_str())];
        if let Ok(node) = broker(&provided) {
            let _ = BrokerSettings::from_config(&node);
        }
        if let Ok(node) = controller(&provided) {
            let _ = crate::ControllerSettings::from_config(&node);
        }
    }
}
