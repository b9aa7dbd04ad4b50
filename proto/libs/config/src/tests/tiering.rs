//! Tests for the settings of tiered topics. The conformance cases compare many more combinations with Kafka.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{broker, load_broker};
use crate::{
    BrokerSettings, ConfigLayers, CopyLag, NodeConfig, TieringSettings, TopicSettings,
    validate_tiering_defaults, validate_topic,
};

type Overrides = BTreeMap<String, String>;

fn overrides(pairs: &str) -> Overrides {
    let pairs = pairs.split(' ').filter_map(|pair| pair.split_once('='));
    pairs
        .map(|(key, value)| (key.to_owned(), value.to_owned()))
        .collect()
}

/// Topic keys and broker keys have different names, so one map serves as both layers.
fn layers<'a>(keys: &'a Overrides, node: &'a NodeConfig) -> ConfigLayers<'a> {
    ConfigLayers {
        topic: keys,
        node_dynamic: &(),
        cluster: keys,
        node,
    }
}

fn tiering(pairs: &str) -> Option<TieringSettings> {
    let keys = overrides(&format!("remote.storage.enable=true {pairs}"));
    TopicSettings::effective(&layers(&keys, &broker(&[]).unwrap())).tiering
}

fn is_valid_change(before: &str, after: &str) -> bool {
    let node = broker(&[("log.retention.hours", "1")]).unwrap();
    validate_tiering_defaults(
        &layers(&overrides(before), &node),
        &layers(&overrides(after), &node),
    )
    .is_ok()
}

#[test]
fn only_a_tiered_topic_has_tiering_settings() {
    assert_eq!(tiering("remote.storage.enable=false local.retention.ms=5"), None);
    assert_eq!(tiering("").unwrap().copy_lag, CopyLag::default());
}

#[test]
fn local_retention_and_copy_lag_fall_back_to_the_total_retention() {
    let expected = TieringSettings {
        local_retention: Some(Duration::from_millis(5)),
        local_retention_bytes: Some(6),
        is_copy_disabled: true,
        copy_lag: CopyLag {
            age_ms: Some(5),
            bytes: Some(6),
        },
    };
    let keys = "retention.ms=5 retention.bytes=6 remote.copy.lag.ms=-1 remote.log.copy.disable=true";
    assert_eq!(tiering(keys), Some(expected));
}

#[test]
fn broker_defaults_apply_to_a_tiered_topic() {
    let expected = TieringSettings {
        local_retention: Some(Duration::from_millis(5)),
        local_retention_bytes: Some(6),
        is_copy_disabled: false,
        copy_lag: CopyLag {
            age_ms: Some(3),
            bytes: Some(4),
        },
    };
    let keys = "log.local.retention.ms=5 log.local.retention.bytes=6 log.remote.copy.lag.ms=3 log.remote.copy.lag.bytes=4";
    assert_eq!(tiering(keys), Some(expected));
}

#[test]
fn a_segment_is_due_at_either_lag_or_with_a_future_timestamp() {
    let lag = tiering("remote.copy.lag.ms=10 remote.copy.lag.bytes=20")
        .unwrap()
        .copy_lag;

    assert!(!lag.is_due(9, 19));
    assert!(lag.is_due(10, 0));
    assert!(lag.is_due(0, 20));
    assert!(lag.is_due(-1, 0));
}

#[test]
fn a_segment_is_never_due_if_both_lags_are_unlimited() {
    let lag = tiering("retention.ms=-1 remote.copy.lag.ms=-1").unwrap().copy_lag;

    assert!(!lag.is_due(i64::MAX, u64::MAX));
    assert!(!lag.is_due(-1, 0));
}

#[test]
fn a_conflict_in_a_tiered_topic_names_the_allowed_values() {
    for (pairs, expected) in [
        ("cleanup.policy=compact,delete", "set cleanup.policy=delete"),
        ("local.retention.ms=-1", "retention.ms, which is 604800000"),
        (
            "retention.bytes=5 local.retention.bytes=6",
            "from 0 to retention.bytes, which is 5",
        ),
        (
            "retention.ms=5 remote.copy.lag.ms=6",
            "effective local.retention.ms, which is 5",
        ),
        (
            "remote.log.copy.disable=true local.retention.ms=5",
            "must be -2 or equal to retention.ms",
        ),
    ] {
        let keys = overrides(&format!("remote.storage.enable=true {pairs}"));
        let provided: Vec<_> = keys.into_iter().map(|(key, value)| (key, Some(value))).collect();
        let refusal = validate_topic(&provided, &broker(&[]).unwrap()).unwrap_err();
        assert!(refusal.to_string().contains(expected), "{refusal}");
    }
}

#[test]
fn static_local_retention_is_validated_only_with_tiered_storage() {
    let keys = "log.retention.hours=1\nlog.local.retention.ms=3600001\nobject.store.url=/store\n";
    let settings = |more| BrokerSettings::from_config(&load_broker(&format!("{keys}{more}"), &[]).unwrap());

    assert!(settings("").is_ok());
    assert_eq!(
        settings("remote.log.storage.system.enable=true").unwrap_err()[0].key,
        "log.local.retention.ms"
    );
}

#[test]
fn dynamic_defaults_are_validated_against_the_static_ones() {
    assert!(is_valid_change("", "log.local.retention.ms=3600000"));
    assert!(!is_valid_change("", "log.local.retention.ms=3600001"));
    assert!(!is_valid_change("", "log.remote.copy.lag.ms=3600001"));
}

#[test]
fn an_existing_conflict_does_not_block_other_changes() {
    assert!(is_valid_change(
        "log.local.retention.ms=-1",
        "log.local.retention.ms=-1 log.retention.bytes=5"
    ));
}
