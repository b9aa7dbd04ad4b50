//! Tests of the catalogue against Kafka's key table: every default parses, is valid and formats back unchanged.

use std::collections::BTreeSet;

use crate::{KeyState, Scope, UpdateMode, Value, ValueType, catalogue, env_var_name, render_reference_page};

const KAFKA_TABLE: &str = include_str!("../kafka.tsv");

/// Splits the table independently of the catalogue's parser, so that a bug in that parser shows.
fn kafka_rows() -> Vec<Vec<&'static str>> {
    let rows = KAFKA_TABLE
        .lines()
        .filter(|line| !line.starts_with('#') && !line.starts_with("scope"));
    rows.map(|line| line.split('\t').collect()).collect()
}

/// Defaults that differ from Kafka's, because Kafka's would break a guarantee of Millrace.
const OVERRIDDEN_DEFAULTS: [(&str, &str); 3] = [
    ("controller.quorum.election.timeout.ms", "150"),
    ("controller.quorum.fetch.timeout.ms", "300"),
    ("queued.max.request.bytes", "null"),
];

#[test]
fn every_default_matches_the_kafka_table() {
    let mut differing = Vec::new();
    for row in kafka_rows() {
        let scope = match row[0] {
            "broker" => Scope::Node,
            "topic" => Scope::Topic,
            "group" => Scope::Group,
            _ => Scope::ClientMetrics,
        };
        let key = catalogue().find(scope, row[1]).unwrap();
        let actual = match &key.default {
            None => "required".to_owned(),
            Some(Value::Null) => "null".to_owned(),
            Some(value) => value
                .text()
                .filter(|text| !text.is_empty())
                .unwrap_or_else(|| "\"\"".to_owned()),
        };
        let ours = OVERRIDDEN_DEFAULTS.iter().find(|(name, _)| *name == row[1]);
        if actual != ours.map_or(row[3], |(_, default)| default) {
            differing.push(format!("{} {}: {actual}, not {}", row[0], row[1], row[3]));
        }
    }
    assert_eq!(differing, Vec::<String>::new());
}

const MILLRACE_KEYS: &[&str] = &[
    "allow.everyone.if.no.acl.found",
    "broker.session.disconnect.grace.ms",
    "broker.session.silence.ms",
    "broker.session.witnesses.enable",
    "cluster.id",
    "controller.listener.additional.protocol",
    "controller.listener.trusted.network",
    "diskless.balance.delay.ms",
    "diskless.cache.bytes",
    "diskless.enable",
    "diskless.flush.interval.ms",
    "diskless.leader.rack",
    "diskless.merge.interval.ms",
    "diskless.wal.interval.ms",
    "initial.feature.levels",
    "initial.scram.credentials",
    "java.security.auth.login.config",
    "log.dirs.ephemeral",
    "log.diskless.enable",
    "metrics.listener",
    "object.store.access.key.id",
    "object.store.azure.account",
    "object.store.azure.account.key",
    "object.store.azure.sas.token",
    "object.store.cache.bytes",
    "object.store.credentials",
    "object.store.delete.delay.ms",
    "object.store.endpoint",
    "object.store.gcs.service.account.key",
    "object.store.region",
    "object.store.s3.addressing",
    "object.store.s3.checksum",
    "object.store.s3.encryption",
    "object.store.s3.kms.key.id",
    "object.store.secret.access.key",
    "object.store.session.token",
    "object.store.sweep.interval.ms",
    "object.store.url",
    "restart.lease.isr.margin",
    "restart.lease.timeout.ms",
    "restart.lease.wait.ms",
    "sasl.oauthbearer.header.urlencode",
    "sasl.oauthbearer.required.scopes",
    "logging.format",
    "audit.log.access.interval.ms",
    "audit.log.file",
    "audit.log.queue.bytes",
    "audit.log.topic.enable",
    "balancer.disk.limit.percent",
    "balancer.imbalance.min.bytes",
    "balancer.imbalance.min.bytes.per.second",
    "balancer.imbalance.percent",
    "balancer.interval.ms",
    "balancer.max.concurrent.moves",
    "balancer.max.missing.brokers.percent",
    "balancer.mode",
    "balancer.repair.delay.ms",
    "balancer.throttle.bytes.per.second",
    "preferred.leader.rack",
    "schema.registry.listener",
    "schema.registry.protected",
    "confluent.key.schema.validation",
    "confluent.key.subject.name.strategy",
    "confluent.value.schema.validation",
    "confluent.value.subject.name.strategy",
    "super.users",
    "log.dir.reserved.bytes",
    "log.lazy.creation.threshold",
    "log.scrub.interval.ms",
    "log.scrub.io.max.bytes.per.second",
    "log.truncated.retention.bytes",
    "log.truncated.retention.ms",
    "coordinator.load.skip.offsets",
    "telemetry.max.series",
    "unclean.leader.election.wait.ms",
];

#[test]
fn catalogue_contains_every_kafka_and_millrace_key() {
    let rows = kafka_rows();
    assert_eq!(
        rows.len(),
        450,
        "the facts of Kafka 4.4: 382 keys of a node, 38 of a topic, 30 of groups and client metrics"
    );
    let scopes = [Scope::Node, Scope::Topic, Scope::Group, Scope::ClientMetrics];
    let known: usize = scopes.map(|scope| catalogue().keys(scope).count()).iter().sum();
    assert_eq!(known, rows.len() + MILLRACE_KEYS.len());
}

#[test]
fn every_default_passes_its_validator_except_the_quorum_keys() {
    let allowed_empty = ["controller.quorum.voters", "controller.quorum.bootstrap.servers"];
    for scope in [Scope::Node, Scope::Topic] {
        for key in catalogue()
            .keys(scope)
            .filter(|key| !allowed_empty.contains(&key.name))
        {
            assert!(
                key.validator.allows(&key.default_value()),
                "{} refuses its own default",
                key.name
            );
        }
    }
}

#[test]
fn every_key_has_an_environment_variable_of_its_own() {
    let names: BTreeSet<String> = catalogue()
        .keys(Scope::Node)
        .map(|key| env_var_name(key.name))
        .collect();
    assert_eq!(names.len(), catalogue().keys(Scope::Node).count());
    assert_eq!(env_var_name("node.id"), "MILLRACE_CONF_NODE_ID");
}

#[test]
fn synonyms_name_keys_of_a_node() {
    for scope in [Scope::Node, Scope::Topic] {
        for key in catalogue().keys(scope) {
            for (name, _) in &key.synonyms {
                assert!(
                    catalogue().find(Scope::Node, name).is_some(),
                    "{} names {name}",
                    key.name
                );
            }
        }
    }
}

#[test]
fn secrets_are_those_of_type_password() {
    for key in catalogue().keys(Scope::Node) {
        assert_eq!(
            key.sensitive,
            key.value_type == ValueType::Password,
            "{}",
            key.name
        );
    }
}

#[test]
fn supported_and_rejected_keys_have_a_description() {
    for scope in [Scope::Node, Scope::Topic] {
        for key in catalogue().keys(scope) {
            let explained = !key.description.is_empty();
            assert_eq!(explained, key.state != KeyState::Ignored, "{}", key.name);
        }
    }
}

#[test]
fn no_dynamic_only_key_is_ignored() {
    for key in catalogue()
        .keys(Scope::Node)
        .filter(|key| key.update == UpdateMode::OnlyDynamic)
    {
        assert!(
            matches!(key.state, KeyState::Rejected | KeyState::Supported),
            "{}",
            key.name
        );
    }
}

#[test]
fn the_reference_page_is_current() {
    let page = include_str!("../../../../../deploy/docs/reference/configuration.md");
    assert!(
        page == render_reference_page(),
        "deploy/docs/reference/configuration.md is not what `millrace keys` prints"
    );
}

#[test]
fn the_reference_page_has_every_supported_key_of_nodes() {
    let page = render_reference_page();
    let (nodes, _) = page.split_once("## Supported keys for topics").unwrap();

    let missing: Vec<&str> = catalogue()
        .keys(Scope::Node)
        .filter(|key| key.state == KeyState::Supported && !nodes.contains(&format!("| `{}` |", key.name)))
        .map(|key| key.name)
        .collect();

    assert!(missing.is_empty(), "key_subjects.rs has no prefix of {missing:?}");
}

#[test]
fn the_reference_page_says_which_keys_change_at_run_time() {
    let page = render_reference_page();

    assert!(page.contains("| `log.retention.ms` | broker | one or all |"));
    assert!(page.contains("| `balancer.mode` | controller | all |"));
    assert!(page.contains("| `min.insync.replicas` | both | all |"));
    // Kafka changes these keys at run time.
    assert!(page.contains("| `sasl.mechanism.inter.broker.protocol` | broker | no |"));
    assert!(page.contains("| `ssl.keystore.location` | both | no |"));
}
