//! Tests for the values and sources that DescribeConfigs and CreateTopics return. The expected values were observed on
//! Apache Kafka 4.4.0.

use std::collections::BTreeMap;

use super::broker;
use crate::{
    ConfigDescription, ConfigLayers, ConfigSource, NodeConfig, NodeId, Role, describe_broker,
    describe_cluster_default, describe_topic,
};

fn map(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
    pairs
        .iter()
        .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()))
        .collect()
}

fn default_config() -> NodeConfig {
    NodeConfig::with_defaults(Role::Broker, NodeId(1))
}

fn topic(overrides: &[(&str, &str)], cluster: &[(&str, &str)], node: &NodeConfig) -> Vec<ConfigDescription> {
    let (topic, cluster) = (map(overrides), map(cluster));
    describe_topic(&ConfigLayers {
        topic: &topic,
        node_dynamic: &(),
        cluster: &cluster,
        node,
    })
}

/// Name, value and source of each synonym of a key.
fn synonyms_of(entries: &[ConfigDescription], name: &str) -> Vec<(String, String, i8)> {
    let entry = find(entries, name);
    let text = |value: &Option<String>| value.clone().unwrap_or_default();
    entry
        .synonyms
        .iter()
        .map(|one| (one.name.clone(), text(&one.value), one.source.code()))
        .collect()
}

fn find<'a>(entries: &'a [ConfigDescription], name: &str) -> &'a ConfigDescription {
    entries.iter().find(|entry| entry.name == name).unwrap()
}

fn owned(expected: &[(&str, &str, i8)]) -> Vec<(String, String, i8)> {
    expected
        .iter()
        .map(|(name, value, source)| ((*name).to_owned(), (*value).to_owned(), *source))
        .collect()
}

#[test]
fn topic_description_has_value_source_and_type() {
    let entries = topic(
        &[("cleanup.policy", "compact"), ("segment.ms", "123456")],
        &[("min.insync.replicas", "1")],
        &default_config(),
    );
    let seen = |name: &str| {
        let entry = find(&entries, name);
        let code = entry.value_type.map(|value_type| value_type.code());
        (entry.value.clone().unwrap(), entry.source.code(), code.unwrap())
    };
    assert_eq!(entries.len(), 38 - 1, "all but the internal one");
    assert!(entries.is_sorted_by_key(|entry| entry.name.clone()));
    assert!(
        entries
            .iter()
            .all(|entry| !entry.read_only && !entry.sensitive && !entry.documentation.is_empty())
    );
    assert_eq!(seen("cleanup.policy"), ("compact".to_owned(), 1, 7));
    assert_eq!(seen("segment.ms"), ("123456".to_owned(), 1, 5));
    assert_eq!(seen("min.insync.replicas"), ("1".to_owned(), 3, 3));
    assert_eq!(seen("min.cleanable.dirty.ratio"), ("0.5".to_owned(), 5, 6));
    assert_eq!(
        seen("leader.replication.throttled.replicas"),
        (String::new(), 5, 7)
    );
    assert_eq!(seen("message.timestamp.type"), ("CreateTime".to_owned(), 5, 2));
}

#[test]
fn synonyms_go_from_the_topic_down_to_the_default_and_leave_out_what_is_not_set() {
    let overrides = [("retention.ms", "5000"), ("min.insync.replicas", "1")];
    let entries = topic(&overrides, &[("min.insync.replicas", "1")], &default_config());
    assert_eq!(
        synonyms_of(&entries, "retention.ms"),
        owned(&[("retention.ms", "5000", 1)])
    );
    assert_eq!(
        synonyms_of(&entries, "min.insync.replicas"),
        owned(&[
            ("min.insync.replicas", "1", 1),
            ("min.insync.replicas", "1", 3),
            ("min.insync.replicas", "1", 5)
        ])
    );
    assert_eq!(synonyms_of(&entries, "segment.ms"), owned(&[]));
    assert_eq!(synonyms_of(&entries, "flush.ms"), owned(&[]));
    assert_eq!(synonyms_of(&entries, "segment.jitter.ms"), owned(&[]));
    assert_eq!(synonyms_of(&entries, "remote.storage.enable"), owned(&[]));
    assert_eq!(
        synonyms_of(&entries, "cleanup.policy"),
        owned(&[("log.cleanup.policy", "delete", 5)])
    );
    assert_eq!(
        synonyms_of(&entries, "max.compaction.lag.ms"),
        owned(&[("log.cleaner.max.compaction.lag.ms", "9223372036854775807", 5)])
    );
}

#[test]
fn overrides_of_one_broker_come_before_those_of_all() {
    let (overrides, all) = (
        map(&[("log.index.interval.bytes", "6000")]),
        map(&[("log.index.interval.bytes", "5000")]),
    );
    let node = default_config();
    let entries = describe_broker(&node, &overrides, &all);
    let expected = [
        ("log.index.interval.bytes", "6000", 2),
        ("log.index.interval.bytes", "5000", 3),
        ("log.index.interval.bytes", "4096", 5),
    ];
    assert_eq!(
        synonyms_of(&entries, "log.index.interval.bytes"),
        owned(&expected)
    );
    let topics = describe_topic(&ConfigLayers {
        topic: &(),
        node_dynamic: &overrides,
        cluster: &all,
        node: &node,
    });
    assert_eq!(synonyms_of(&topics, "index.interval.bytes"), owned(&expected));
    assert_eq!(
        find(&topics, "index.interval.bytes").value.as_deref(),
        Some("6000")
    );
    assert_eq!(
        synonyms_of(&describe_cluster_default(&all), "log.index.interval.bytes"),
        owned(&expected[1..2])
    );
}

#[test]
fn static_retention_hours_apply_without_a_synonym() {
    let node = broker(&[("log.retention.hours", "2")]).unwrap();
    let entries = topic(&[], &[], &node);
    let retention = find(&entries, "retention.ms");
    assert_eq!(
        (retention.value.as_deref(), retention.source.code()),
        (Some("7200000"), 5)
    );
}

#[test]
fn description_has_both_parsed_and_raw_value() {
    let entries = topic(
        &[("retention.ms", " 5000 "), ("preallocate", "FALSE")],
        &[],
        &default_config(),
    );
    let retention = find(&entries, "retention.ms");
    assert_eq!(
        (retention.value.as_deref(), retention.raw_value.as_deref()),
        (Some("5000"), Some(" 5000 "))
    );
    let preallocate = find(&entries, "preallocate");
    assert_eq!(
        (preallocate.value.as_deref(), preallocate.raw_value.as_deref()),
        (Some("false"), Some("FALSE"))
    );
}

#[test]
fn broker_description_matches_kafka() {
    let node = broker(&[("auto.create.topics.enable", "true"), ("num.partitions", "1")]).unwrap();
    let entries = describe_broker(&node, &(), &());
    let summary_of = |name: &str| {
        let entry = find(&entries, name);
        let code = entry.value_type.map(|value_type| value_type.code()).unwrap();
        (
            entry.value.clone(),
            entry.source.code(),
            code,
            entry.read_only,
            entry.sensitive,
            synonyms_of(&entries, name),
        )
    };
    let text = |value: &str| Some(value.to_owned());
    let expected = [
        ("message.max.bytes", text("1048588"), 5, 3, false, false),
        ("log.retention.hours", text("168"), 5, 3, true, false),
        ("ssl.cipher.suites", text(""), 5, 7, false, false),
        (
            "log.cleaner.io.max.bytes.per.second",
            text("1.7976931348623157E308"),
            5,
            6,
            false,
            false,
        ),
        (
            "unclean.leader.election.enable",
            text("false"),
            5,
            1,
            false,
            false,
        ),
    ];
    for (name, value, source, code, read_only, sensitive) in expected {
        let synonyms = owned(&[(name, value.as_deref().unwrap(), 5)]);
        assert_eq!(
            summary_of(name),
            (value, source, code, read_only, sensitive, synonyms)
        );
    }
    assert_eq!(
        summary_of("num.partitions"),
        (
            text("1"),
            4,
            3,
            true,
            false,
            owned(&[("num.partitions", "1", 4), ("num.partitions", "1", 5)])
        )
    );
    assert_eq!(summary_of("log.retention.ms"), (None, 5, 5, false, false, vec![]));
    assert_eq!(summary_of("sasl.jaas.config"), (None, 5, 9, false, true, vec![]));
    assert_eq!(summary_of("node.id").0, text("7"));
    assert!(
        !entries
            .iter()
            .any(|entry| entry.name == "follower.replication.throttled.rate")
    );
    assert!(
        !entries
            .iter()
            .any(|entry| entry.name == "log.initial.task.delay.ms")
    );
}

#[test]
fn unknown_override_is_sensitive_and_untyped() {
    let all = map(&[("nonsense", "1"), ("follower.replication.throttled.rate", "5")]);
    let node = default_config();
    let entries = describe_broker(&node, &(), &all);
    let unknown_entry = find(&entries, "nonsense");
    assert_eq!(
        (
            unknown_entry.value.as_deref(),
            unknown_entry.value_type,
            unknown_entry.sensitive,
            unknown_entry.read_only
        ),
        (None, None, true, true)
    );
    assert_eq!(
        find(&entries, "follower.replication.throttled.rate")
            .value
            .as_deref(),
        Some("5")
    );
}

#[test]
fn election_timeouts_are_described_with_millrace_defaults() {
    let node = NodeConfig::with_defaults(Role::Controller, NodeId(1));
    let described = describe_broker(&node, &(), &());
    for (key, expected) in [
        ("controller.quorum.election.timeout.ms", "150"),
        ("controller.quorum.fetch.timeout.ms", "300"),
    ] {
        let found = described.iter().find(|config| config.name == key).unwrap();
        assert_eq!(found.value.as_deref(), Some(expected));
        assert_eq!(found.source, ConfigSource::Default);
    }
}
