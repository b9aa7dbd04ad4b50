//! Tests for the validation and the effective values of topic configuration.

use std::collections::BTreeMap;
use std::time::Duration;

use super::broker;
use crate::{
    CleanerSettings, CleanupPolicy, Compression, ConfigLayers, KeyState, NodeConfig, NodeId, Role, Scope,
    TimestampType, TopicConfigRefusal, TopicSettings, catalogue, validate_topic,
};

fn default_config() -> NodeConfig {
    NodeConfig::with_defaults(Role::Controller, NodeId(1))
}

fn given(pairs: &[(&str, &str)]) -> Vec<(String, Option<String>)> {
    pairs
        .iter()
        .map(|(key, value)| ((*key).to_owned(), Some((*value).to_owned())))
        .collect()
}

fn map(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
    pairs
        .iter()
        .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()))
        .collect()
}

fn settings(topic: &[(&str, &str)], cluster: &[(&str, &str)], node: &NodeConfig) -> TopicSettings {
    let (topic, cluster) = (map(topic), map(cluster));
    TopicSettings::effective(&ConfigLayers {
        topic: &topic,
        node_dynamic: &(),
        cluster: &cluster,
        node,
    })
}

// Apache Kafka 4.4.0 was observed to accept and to reject these values.
#[test]
fn values_are_accepted_and_rejected_as_in_kafka() {
    let taken = [
        ("retention.ms", "-1"),
        ("retention.ms", " 5 "),
        ("cleanup.policy", ""),
        ("cleanup.policy", "compact,delete"),
        ("cleanup.policy", "delete,delete"),
        ("segment.bytes", "1048576"),
        ("max.message.bytes", "0"),
        ("min.insync.replicas", "2"),
        ("compression.type", "uncompressed"),
        ("compression.gzip.level", "-1"),
        ("unclean.leader.election.enable", "TRUE"),
        ("leader.replication.throttled.replicas", "*"),
        ("follower.replication.throttled.replicas", "0:1,1:2"),
    ];
    for pair in taken {
        assert!(
            validate_topic(&given(&[pair]), &default_config()).is_ok(),
            "{pair:?}"
        );
    }
    let invalid = [
        ("retention.ms", ""),
        ("retention.ms", "1h"),
        ("retention.ms", "-2"),
        ("cleanup.policy", "COMPACT"),
        ("cleanup.policy", "foo"),
        ("segment.bytes", "1"),
        ("segment.bytes", "2147483648"),
        ("max.message.bytes", "-1"),
        ("min.insync.replicas", "0"),
        ("compression.type", "lz5"),
        ("compression.gzip.level", "0"),
        ("compression.zstd.level", "23"),
        ("min.cleanable.dirty.ratio", "1.1"),
        ("unclean.leader.election.enable", "yes"),
        ("message.timestamp.type", "logappendtime"),
        ("leader.replication.throttled.replicas", "x"),
        ("local.retention.ms", "-3"),
        ("retention.ms", "9223372036854775808"),
        ("index.interval.bytes", "-1"),
        ("segment.ms", "0"),
        ("flush.messages", "0"),
    ];
    for pair in invalid {
        let refusal = validate_topic(&given(&[pair]), &default_config()).unwrap_err();
        assert!(
            matches!(refusal, TopicConfigRefusal::InvalidValue(_)),
            "{pair:?}: {refusal:?}"
        );
    }
    for unknown in [
        "nonsense",
        "",
        "message.format.version",
        "message.timestamp.difference.max.ms",
        "RETENTION.MS",
    ] {
        let refusal = validate_topic(&given(&[(unknown, "1")]), &default_config()).unwrap_err();
        assert_eq!(refusal, TopicConfigRefusal::UnknownKey(unknown.to_owned()));
    }
}

#[test]
fn missing_value_is_reported_before_other_errors() {
    let configs = [
        ("nonsense".to_owned(), Some("1".to_owned())),
        ("retention.ms".to_owned(), None),
    ];
    let refusal = validate_topic(&configs, &default_config()).unwrap_err();
    assert_eq!(
        refusal,
        TopicConfigRefusal::MissingValue(vec!["retention.ms".to_owned()])
    );
    assert_eq!(
        refusal.to_string(),
        "a topic configuration needs a value: retention.ms"
    );
}

#[test]
fn last_value_of_a_duplicate_key_is_kept_verbatim() {
    let taken = validate_topic(
        &given(&[("retention.ms", "x"), ("retention.ms", " 2000 ")]),
        &default_config(),
    )
    .unwrap();
    assert_eq!(taken, map(&[("retention.ms", " 2000 ")]));
}

#[test]
fn compaction_lags_are_checked_against_node_defaults() {
    let together = given(&[("min.compaction.lag.ms", "100"), ("max.compaction.lag.ms", "10")]);
    let refusal = validate_topic(&together, &default_config()).unwrap_err();
    assert_eq!(
        refusal.to_string(),
        "min.compaction.lag.ms=100: must not be more than max.compaction.lag.ms, which is 10"
    );
    let node = broker(&[("log.cleaner.max.compaction.lag.ms", "50")]).unwrap();
    assert!(validate_topic(&given(&[("min.compaction.lag.ms", "100")]), &node).is_err());
    let kafka_accepts = given(&[("retention.ms", "100"), ("local.retention.ms", "200")]);
    assert!(validate_topic(&kafka_accepts, &default_config()).is_ok());
}

#[test]
fn no_topic_key_is_rejected() {
    assert!(
        catalogue()
            .keys(Scope::Topic)
            .all(|key| key.state != KeyState::Rejected)
    );
}

#[test]
fn settings_without_overrides_are_the_defaults() {
    let settings = settings(&[], &[], &default_config());
    assert_eq!(settings.min_isr, 1);
    assert_eq!(settings.batch_bytes_max, 1_048_588);
    assert_eq!(settings.segment_bytes, 1 << 30);
    assert_eq!(settings.segment_age, Duration::from_hours(168));
    assert_eq!(settings.retention, Some(Duration::from_hours(168)));
    assert_eq!(settings.retention_bytes, None);
    assert_eq!((settings.flush_records, settings.flush_interval), (None, None));
    assert_eq!(settings.compression, Compression::Producer);
    assert_eq!(settings.timestamp_type, TimestampType::CreateTime);
    assert_eq!(
        settings.cleanup,
        CleanupPolicy {
            delete: true,
            compact: false
        }
    );
    assert!(!settings.unclean_election);
}

#[test]
fn most_specific_layer_wins_and_hours_become_milliseconds() {
    let node = broker(&[
        ("log.retention.hours", "2"),
        ("min.insync.replicas", "3"),
        ("log.roll.hours", "1"),
    ])
    .unwrap();
    let from_file = settings(&[], &[], &node);
    assert_eq!(from_file.retention, Some(Duration::from_hours(2)));
    assert_eq!(from_file.segment_age, Duration::from_hours(1));
    assert_eq!(from_file.min_isr, 3);

    let from_cluster = settings(
        &[],
        &[("log.retention.ms", "5000"), ("min.insync.replicas", "2")],
        &node,
    );
    assert_eq!(from_cluster.retention, Some(Duration::from_secs(5)));
    assert_eq!(from_cluster.min_isr, 2);

    let from_topic = settings(
        &[("retention.ms", "-1"), ("min.insync.replicas", "1")],
        &[("min.insync.replicas", "2")],
        &node,
    );
    assert_eq!(from_topic.retention, None);
    assert_eq!(from_topic.min_isr, 1);
}

#[test]
fn a_finer_unit_wins_and_a_negative_one_is_no_limit() {
    let node = broker(&[("log.retention.hours", "2"), ("log.retention.minutes", "3")]).unwrap();
    assert_eq!(settings(&[], &[], &node).retention, Some(Duration::from_mins(3)));
    let node = broker(&[("log.retention.ms", "-2")]).unwrap();
    assert_eq!(settings(&[], &[], &node).retention, None);
    let node = broker(&[("log.retention.hours", "-1")]).unwrap();
    assert_eq!(settings(&[], &[], &node).retention, None);
}

#[test]
fn unparsable_stored_override_is_ignored() {
    let settings = settings(
        &[("segment.bytes", "x")],
        &[("log.segment.bytes", "y")],
        &default_config(),
    );
    assert_eq!(settings.segment_bytes, 1 << 30);
}

#[test]
fn a_codec_carries_its_level() {
    let with = |pairs: &[(&str, &str)]| settings(pairs, &[], &default_config()).compression;
    assert_eq!(
        with(&[("compression.type", "gzip")]),
        Compression::Gzip { level: None }
    );
    assert_eq!(
        with(&[("compression.type", "gzip"), ("compression.gzip.level", "9")]),
        Compression::Gzip { level: Some(9) }
    );
    assert_eq!(
        with(&[("compression.type", "lz4")]),
        Compression::Lz4 { level: 9 }
    );
    assert_eq!(
        with(&[("compression.type", "zstd"), ("compression.zstd.level", "-5")]),
        Compression::Zstd { level: -5 }
    );
}

#[test]
fn internal_segment_bytes_overrides_segment_bytes() {
    let tiny = settings(
        &[("internal.segment.bytes", "2000"), ("segment.bytes", "1048576")],
        &[],
        &default_config(),
    );
    assert_eq!(tiny.segment_bytes, 2000);
}

#[test]
fn topic_compaction_settings_override_the_brokers() {
    let node = broker(&[
        ("log.cleaner.min.cleanable.ratio", "1e-4"),
        ("log.cleaner.min.compaction.lag.ms", "5"),
        ("log.cleaner.max.compaction.lag.ms", "6"),
        ("log.cleaner.delete.retention.ms", "7"),
        ("log.segment.delete.delay.ms", "8"),
    ])
    .unwrap();
    let summarize = |settings: TopicSettings| {
        let lag_max = settings.compaction_lag_max.unwrap();
        let times = [
            settings.compaction_lag_min,
            lag_max,
            settings.tombstone_retention,
            settings.file_delete_delay,
        ];
        (settings.dirty_ppm_min, times.map(|time| time.as_millis()))
    };
    assert_eq!(summarize(settings(&[], &[], &node)), (100, [5, 6, 7, 8]));
    let overrides = [
        ("min.cleanable.dirty.ratio", ".25"),
        ("min.compaction.lag.ms", "1"),
        ("max.compaction.lag.ms", "2"),
        ("delete.retention.ms", "3"),
        ("file.delete.delay.ms", "4"),
    ];
    assert_eq!(
        summarize(settings(&overrides, &[], &node)),
        (250_000, [1, 2, 3, 4])
    );
}

#[test]
fn cleaner_threads_share_memory_and_broker_overrides_win() {
    let node = broker(&[("log.cleaner.threads", "2")]).unwrap();
    let by_default = CleanerSettings {
        threads: 2,
        backoff: Duration::from_secs(15),
        dedupe_buffer_bytes: 64 << 20,
        load_percent: 90,
        buffer_bytes: 128 << 10,
        bytes_per_second: None,
    };
    assert_eq!(CleanerSettings::effective(&node, &(), &()), by_default);

    let overrides = map(&[("log.cleaner.io.max.bytes.per.second", "1.5E6")]);
    let for_all = map(&[
        ("log.cleaner.io.max.bytes.per.second", "1"),
        ("log.cleaner.io.buffer.size", "65536"),
    ]);
    let changed = CleanerSettings {
        buffer_bytes: 16 << 10,
        bytes_per_second: Some(1_500_000),
        ..by_default
    };
    assert_eq!(CleanerSettings::effective(&node, &overrides, &for_all), changed);
}

#[test]
fn a_default_of_compaction_spares_the_topics_whose_records_do_not_replace_each_other() {
    let compacted = settings(&[], &[("log.cleanup.policy", "compact")], &default_config());
    let is_compacted = |topic| compacted.clone().without_harmful_cleanup(topic).cleanup.compact;

    assert!(!is_compacted("__share_group_state"));
    assert!(!is_compacted("__millrace_audit"));
    assert!(is_compacted("__consumer_offsets"));
    assert!(is_compacted("orders"));
}
