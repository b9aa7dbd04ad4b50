//! Imports of Kafka configurations and of the variables of container images.

use std::path::Path;

use proptest::prelude::*;

use crate::{
    ConfigError, ConfigSources, Container, ImportStatus, ImportedConfig, Role, import_for_container,
    import_kafka_config,
};

const KRAFT: &str = "KAFKA_CFG_NODE_ID=0 KAFKA_CFG_PROCESS_ROLES=controller,broker \
    KAFKA_CFG_LISTENERS=MAIN://:9092,CONTROLLER://:9093 KAFKA_CFG_INTER_BROKER_LISTENER_NAME=MAIN";
const PROTOCOL: &str = "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,MAIN";

fn with_sources(
    variables: &str,
    import: impl FnOnce(ConfigSources<'_>) -> Result<ImportedConfig, Vec<ConfigError>>,
) -> Result<ImportedConfig, String> {
    let pairs = variables.split(' ').filter_map(|pair| pair.split_once('='));
    let env: Vec<_> = pairs
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .collect();
    let read_file = |path: &Path| {
        match path.to_str() {
        Some("/run/password") => Ok("from-file\n".to_owned()),
Some("/jaas") => Ok("KafkaServer { com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true keyTab=\"/k\" principal=\"kafka/a@B\"; };".to_owned()),
        _ => Err("no such file".to_owned()),
    }
    };
    let sources = ConfigSources {
        env: &env,
        read_file: &read_file,
    };
    import(sources).map_err(|errors| errors[0].to_string())
}

fn import(file: &str, variables: &str) -> Result<ImportedConfig, String> {
    with_sources(variables, |sources| import_kafka_config(file, sources, None))
}

fn in_container(variables: &str) -> Result<ImportedConfig, String> {
    let container = Container {
        data_dir: "/data",
        exists: &|_| false,
        scram_credentials: &[],
    };
    with_sources(variables, |sources| import_for_container("", sources, &container))
}

fn unsupported(imported: &ImportedConfig) -> Vec<&str> {
    let keys = imported
        .keys
        .iter()
        .filter(|key| key.status == ImportStatus::Unsupported);
    keys.map(|key| key.key.as_str()).collect()
}

#[track_caller]
fn assert_has(imported: &Result<ImportedConfig, String>, role: Role, lines: &[&str]) {
    let imported = imported.as_ref().unwrap();
    assert_eq!(imported.problems, [""; 0]);
    assert_eq!(unsupported(imported), [""; 0]);
    let (_, text) = imported
        .files
        .iter()
        .find(|(file_role, _)| *file_role == role)
        .unwrap();
    let text = text.replace("\\:", ":").replace("\\=", "=");
    for line in lines {
        assert!(
            text.lines().any(|found| found.ends_with(line)),
            "{line} in\n{text}"
        );
    }
}

#[test]
fn bitnami_requires_client_certificates_by_default_and_for_each_listener() {
    let tls = format!("{KRAFT} {PROTOCOL}:SSL KAFKA_CERTIFICATE_PASSWORD=wonder");
    let lines = [
        "ssl.client.auth=required",
        "ssl.keystore.location=/opt/bitnami/kafka/config/certs/kafka.keystore.jks",
        "ssl.truststore.password=wonder",
    ];
    assert_has(&import("", &tls), Role::Broker, &lines);

    let for_listener = format!("{tls} KAFKA_TLS_CLIENT_AUTH=none KAFKA_TLS_MAIN_CLIENT_AUTH=required");
    let lines = [
        "ssl.client.auth=none",
        "listener.name.main.ssl.client.auth=required",
    ];
    assert_has(&import("", &for_listener), Role::Broker, &lines);
}

#[test]
fn bitnami_defaults_give_a_single_node_with_its_users() {
    let variables = format!(
        "{KRAFT} {PROTOCOL}:SASL_PLAINTEXT KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL=PLAIN \
         KAFKA_CLIENT_USERS=ann KAFKA_CLIENT_PASSWORDS_FILE=/run/password"
    );
    let imported = import("", &variables);

    assert_has(
        &imported,
        Role::Broker,
        &["offsets.topic.replication.factor=1", "voters=0@localhost:9093"],
    );
    assert_has(
        &imported,
        Role::Controller,
        &["SCRAM-SHA-512=[name=ann,password=\"from-file\"]"],
    );
    let warns = |imported: ImportedConfig| {
        imported
            .notes
            .iter()
            .any(|note| note.contains("default password"))
    };
    assert!(warns(imported.unwrap()));
    assert!(!warns(
        import("", &format!("{variables} KAFKA_INTER_BROKER_PASSWORD=own")).unwrap()
    ));
    let error = import("", &variables.replace("=ann", "=ann,ben")).err().unwrap();
    assert!(error.contains("one password for each of the 2 users"), "{error}");
}

#[test]
fn a_variable_that_may_protect_something_is_never_dropped() {
    for variable in [
        "KAFKA_CLIENT_PASSWORDS_FILE",
        "KAFKA_TLS_REQUIRE_SOMETHING",
        "KAFKA_EXTRA_FLAGS",
        "KAFKA_NODE_ID_COMMAND",
    ] {
        let variables = format!("{KRAFT} {PROTOCOL}:PLAINTEXT {variable}=/missing");
        for imported in [import("", &variables), in_container(&variables)].map(Result::unwrap) {
            assert_eq!(unsupported(&imported), [variable]);
            assert!(imported.files.iter().all(|(_, text)| text.contains(variable)));
        }
    }
}

#[test]
fn an_input_that_is_mostly_not_understood_is_an_error() {
    for (file, variables, reason) in [
        ("KAFKA_LISTENERS=SSL://:9092", "", "--env-file"),
        ("KAFKA_CFG_LISTENERS: SSL://:9092", "", "--env-file"),
        (
            "tickTime=2000\ndataDir=/zk\nnum.partitions=1",
            "",
            "knows 1 of these 3",
        ),
        (
            "bootstrap.servers=a:1\nssl.truststore.location=/a\nssl.protocol=TLS",
            "",
            "do not configure a broker",
        ),
        ("", "POSTGRES_USER=ann KAFKA_HEAP_OPTS=-Xmx1g", "knows 0 of"),
    ] {
        let error = import(file, variables).err().unwrap();
        assert!(error.contains(reason), "{error}");
    }
}

#[test]
fn listeners_are_derived_from_older_keys_and_from_advertised_variables() {
    let old = "host.name=10.0.0.5\nport=9192\nadvertised.host.name=kafka\n\
        authorizer.class.name=kafka.security.auth.SimpleAclAuthorizer";
    let lines = [
        "listeners=PLAINTEXT://10.0.0.5:9192",
        "advertised.listeners=PLAINTEXT://kafka:9192",
        "StandardAuthorizer",
    ];
    assert_has(&import(old, ""), Role::Broker, &lines);

    let variables = "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:29092 KAFKA_PORT=tcp://10.0.0.1:9092";
    assert_has(
        &import("", variables),
        Role::Broker,
        &["listeners=PLAINTEXT://0.0.0.0:29092"],
    );
}

#[test]
fn missing_roles_follow_from_the_listeners_and_the_quorum() {
    let listeners = "KAFKA_LISTENERS=PLAINTEXT://kafka:9092,CONTROLLER://kafka:9093";
    let imported = import(
        "",
        &format!("{listeners} KAFKA_CONTROLLER_QUORUM_VOTERS=4@kafka:9093"),
    );
    assert_has(
        &imported,
        Role::Controller,
        &["node.id=4", "listeners=CONTROLLER://kafka:9093"],
    );

    let imported = import(
        "",
        &format!("{listeners} KAFKA_CONTROLLER_QUORUM_VOTERS=4@a:9093,5@b:9093"),
    );
    assert!(imported.err().unwrap().starts_with("node.id: missing"));
}

#[test]
fn two_variables_for_one_key_must_agree() {
    let agreeing = "KAFKA_CFG_MIN_INSYNC_REPLICAS=2 KAFKA_MIN_INSYNC_REPLICAS=2";
    assert_has(&import("", agreeing), Role::Broker, &["min.insync.replicas=2"]);
    let imported = import("", &agreeing.replacen('2', "3", 1)).unwrap();
    assert_eq!(unsupported(&imported), ["KAFKA_CFG_MIN_INSYNC_REPLICAS"]);
}

#[test]
fn a_backslash_continues_the_line_of_a_variable() {
    let imported = import("", "KAFKA_SUPER_USERS=User:a;\\\n\tUser:b\n");
    assert_has(&imported, Role::Broker, &["super.users=User:a;User:b"]);
}

#[test]
fn a_conflict_between_keys_is_reported() {
    let imported = import("listeners=MAIN://:9092", "").unwrap();
    assert!(imported.problems[0].contains("must define a protocol for listener MAIN"));
}

#[test]
fn a_container_without_variables_is_a_single_node() {
    let lines = [
        "node.id=1",
        "advertised.listeners=PLAINTEXT://localhost:9092",
        "log.dirs=/data/broker",
        "transaction.state.log.min.isr=1",
    ];
    assert_has(&in_container(""), Role::Broker, &lines);
    assert_has(
        &in_container(""),
        Role::Controller,
        &["voters=9001@127.0.0.1:9093"],
    );
}

#[test]
fn a_container_in_a_cluster_keeps_its_broker_id_and_its_replication() {
    let imported = in_container(
        "KAFKA_NODE_ID=2 KAFKA_PROCESS_ROLES=broker KAFKA_CONTROLLER_QUORUM_VOTERS=1@a:9093 \
         KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://b:9092 KAFKA_INTER_BROKER_LISTENER_NAMES=PLAINTEXT",
    );

    assert_has(
        &imported,
        Role::Broker,
        &["node.id=2", "voters=9001@a:9093", "log.dirs=/data/broker"],
    );
    let imported = imported.unwrap();
    assert!(!imported.files[0].1.contains("replication.factor"));
    assert!(imported.notes[0].contains("did you mean inter.broker.listener.name?"));
}

#[test]
fn a_container_of_a_zookeeper_cluster_is_rejected() {
    let zookeeper = "KAFKA_ZOOKEEPER_CONNECT=zk:2181";
    assert_has(
        &in_container(&format!("{zookeeper} KAFKA_BROKER_ID=1")),
        Role::Broker,
        &["node.id=1"],
    );
    for variable in ["KAFKA_BROKER_ID=2", "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=3"] {
        let error = in_container(&format!("{zookeeper} {variable}")).err().unwrap();
        assert!(error.contains("does not use ZooKeeper"), "{error}");
    }
}

#[test]
fn topics_to_create_are_parsed() {
    let topics = in_container("KAFKA_CREATE_TOPICS=a:3:1:compact,b")
        .unwrap()
        .topics;
    let parsed: Vec<_> = topics
        .iter()
        .map(|topic| {
            (
                topic.name.as_str(),
                topic.partitions,
                topic.cleanup_policy.as_deref(),
            )
        })
        .collect();
    assert_eq!(parsed, [("a", Some(3), Some("compact")), ("b", None, None)]);
    assert!(in_container("KAFKA_CREATE_TOPICS=a:many").is_err());
}

proptest! {
    #[test]
    fn any_variables_give_an_error_or_at_least_one_node(
        variables in "(KAFKA_(CFG_)?(LISTENERS|ADVERTISED_LISTENERS|PROCESS_ROLES|NODE_ID|CONTROLLER_QUORUM_VOTERS|\
            INITIAL_CONTROLLERS|CREATE_TOPICS|CLIENT_USERS|PORT|TLS_É_CLIENT_AUTH|LISTENER_SECURITY_PROTOCOL_MAP)(_FILE)?=\
            (SASL_SSL|CONTROLLER|broker|controller|://|[:@,;1é]){0,6} ){0,6}"
    ) {
        for imported in [import("", &variables), in_container(&variables)].into_iter().flatten() {
            prop_assert!(!imported.files.is_empty());
        }
    }
}

#[test]
fn kerberos_and_tokens_are_converted_and_a_policy_class_is_not() {
    let file = "listeners=SASL_PLAINTEXT://a:9092\nsecurity.inter.broker.protocol=SASL_PLAINTEXT\nsasl.kerberos.service.name=kafka\n\
        delegation.token.master.key=s\nsasl.kerberos.kinit.cmd=/bin/kinit\n";
    let variables = "KAFKA_OPTS=-Djava.security.auth.login.config=/jaas";
    let imported = import(file, variables);
    assert_has(
        &imported,
        Role::Broker,
        &[
            "sasl.kerberos.service.name=kafka",
            "delegation.token.secret.key=s",
        ],
    );
    assert_has(&imported, Role::Controller, &["delegation.token.secret.key=s"]);
    assert_eq!(unsupported(&imported.unwrap()), [""; 0]);
    let with_class = import(&format!("{file}create.topic.policy.class.name=a.B"), variables).unwrap();
    assert_eq!(unsupported(&with_class), ["create.topic.policy.class.name"]);
}
