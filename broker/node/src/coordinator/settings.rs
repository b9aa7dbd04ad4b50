//! Coordinator settings, and the definitions of the internal topics, which are created on first use (G-1, T-35).
//!
//! This module must not know its callers.

use std::time::Duration;

use config::NodeConfig;
use coordinators::coordinator::{CoordinatorType, Settings};
use coordinators::group::{
    Assignor, ConsumerSettings, GroupConfig, ShareSettings, StreamsConfig, StreamsSettings,
};
use coordinators::{group, share, transaction};
use grpc::v1;
use ids::BrokerId;
use tracing::warn;
use wire::codec::Codec;

/// How a coordinator writes to its log.
#[derive(Clone, Copy)]
pub struct WriteSettings {
    pub codec: Codec,
    /// The time for which a request waits until its records are replicated.
    pub timeout: Duration,
}

/// Reads the write settings of a coordinator type from the node config.
pub fn write_settings(config: &NodeConfig, kind: CoordinatorType) -> WriteSettings {
    let (codec_key, timeout_key) = match kind {
        CoordinatorType::Groups => (
            Some("offsets.topic.compression.codec"),
            "offsets.commit.timeout.ms",
        ),
        CoordinatorType::Transactions => (None, "offsets.commit.timeout.ms"),
        CoordinatorType::Share => (
            Some("share.coordinator.state.topic.compression.codec"),
            "share.coordinator.write.timeout.ms",
        ),
    };
    let codec_id = codec_key.and_then(|key| u8::try_from(config.integer(key)).ok());
    WriteSettings {
        codec: codec_id.and_then(Codec::from_id).unwrap_or(Codec::None),
        timeout: config.millis(timeout_key),
    }
}

/// Reads the shard settings from the node config.
pub fn shard_settings(config: &NodeConfig) -> Settings {
    let size = |key: &str| usize::try_from(config.integer(key)).unwrap_or(0);
    let groups = group::Settings {
        initial_rebalance_delay: config.millis("group.initial.rebalance.delay.ms"),
        session_timeout_ms_min: config_i32(config, "group.min.session.timeout.ms"),
        session_timeout_ms_max: config_i32(config, "group.max.session.timeout.ms"),
        members_max: size("group.max.size"),
        offset_metadata_units_max: size("offset.metadata.max.bytes"),
        offsets_retention: Duration::from_secs(
            60 * config.integer("offsets.retention.minutes").unsigned_abs(),
        ),
        expiry_interval: config.millis("offsets.retention.check.interval.ms"),
        consumer: consumer_settings(config),
        share: ShareSettings {
            defaults: GroupConfig {
                session_timeout: config.millis("group.share.session.timeout.ms"),
                heartbeat_interval: config.millis("group.share.heartbeat.interval.ms"),
                assignment_interval: config.millis("group.share.assignment.interval.ms"),
                offloads_assignor: false,
            },
            members_max: size("group.share.max.size"),
        },
        streams: streams_settings(config),
    };
    let transactions = transaction::Settings {
        timeout_ms_max: config_i32(config, "transaction.max.timeout.ms"),
        abort_interval: config.millis("transaction.abort.timed.out.transaction.cleanup.interval.ms"),
        id_expiration_ms: config.integer("transactional.id.expiration.ms"),
        expiry_interval: config.millis("transaction.remove.expired.transaction.cleanup.interval.ms"),
        defer_timeout: config.millis("add.partitions.to.txn.retry.backoff.max.ms"),
    };
    let share = share::Settings {
        updates_per_snapshot: size("share.coordinator.snapshot.update.records.per.snapshot"),
        prune_interval: config.millis("share.coordinator.state.topic.prune.interval.ms"),
    };
    Settings {
        groups,
        transactions,
        share,
    }
}

fn consumer_settings(config: &NodeConfig) -> ConsumerSettings {
    let names = config.list("group.consumer.assignors");
    let mut assignors = names.iter().filter_map(|name| find_assignor(name));
    let policy = config
        .text("group.consumer.migration.policy")
        .unwrap_or_default()
        .to_ascii_lowercase();
    let defaults = ConsumerSettings::DEFAULT;
    let (default_assignor, other_assignor) = match assignors.next() {
        Some(first) => (first, assignors.find(|other| *other != first)),
        None => (defaults.default_assignor, defaults.other_assignor),
    };
    ConsumerSettings {
        broker: BrokerId(config.node_id().0),
        defaults: GroupConfig {
            session_timeout: config.millis("group.consumer.session.timeout.ms"),
            heartbeat_interval: config.millis("group.consumer.heartbeat.interval.ms"),
            assignment_interval: config.millis("group.consumer.assignment.interval.ms"),
            offloads_assignor: config.boolean("group.consumer.assignor.offload.enable"),
        },
        members_max: usize::try_from(config.integer("group.consumer.max.size")).unwrap_or(0),
        default_assignor,
        other_assignor,
        allows_upgrade: matches!(policy.as_str(), "upgrade" | "bidirectional"),
        allows_downgrade: matches!(policy.as_str(), "downgrade" | "bidirectional"),
        regex_refresh_interval: config.millis("group.consumer.regex.refresh.interval.ms"),
        commit_timeout: config.millis("offsets.commit.timeout.ms"),
        ..defaults
    }
}

fn streams_settings(config: &NodeConfig) -> StreamsSettings {
    let size = |key: &str| usize::try_from(config.integer(key)).unwrap_or(0);
    StreamsSettings {
        defaults: StreamsConfig {
            timing: GroupConfig {
                session_timeout: config.millis("group.streams.session.timeout.ms"),
                heartbeat_interval: config.millis("group.streams.heartbeat.interval.ms"),
                assignment_interval: config.millis("group.streams.assignment.interval.ms"),
                offloads_assignor: false,
            },
            initial_rebalance_delay: config.millis("group.streams.initial.rebalance.delay.ms"),
            standby_replicas: size("group.streams.num.standby.replicas"),
            warmup_replicas: size("group.streams.num.warmup.replicas"),
            acceptable_recovery_lag: config.integer("group.streams.acceptable.recovery.lag"),
            task_offset_interval: config.millis("group.streams.task.offset.interval.ms"),
            rack_aware_tags: config.list("group.streams.rack.aware.assignment.tags"),
        },
        members_max: size("group.streams.max.size"),
    }
}

/// Finds an assignor by its name or by the name of Kafka's class.
fn find_assignor(name: &str) -> Option<Assignor> {
    match name {
        "uniform" | "org.apache.kafka.coordinator.group.assignor.UniformAssignor" => Some(Assignor::Uniform),
        "range" | "org.apache.kafka.coordinator.group.assignor.RangeAssignor" => Some(Assignor::Range),
        _ => None,
    }
}

/// Logs the assignors that are Java plugins. They are no error, because earlier releases started with them.
pub fn warn_of_unknown_assignors(config: &NodeConfig) {
    for name in config.list("group.consumer.assignors") {
        if find_assignor(&name).is_none() {
            warn!(
                name,
                "ignoring an entry of group.consumer.assignors; the supported assignors are uniform and range"
            );
        }
    }
    let only_assignors = [
        (
            "group.share.assignors",
            "simple",
            "org.apache.kafka.coordinator.group.assignor.SimpleAssignor",
        ),
        (
            "group.streams.assignors",
            "sticky",
            "org.apache.kafka.coordinator.group.streams.assignor.StickyTaskAssignor",
        ),
    ];
    for (key, supported, class) in only_assignors {
        for name in config
            .list(key)
            .into_iter()
            .filter(|name| name != supported && name != class)
        {
            warn!(
                name,
                "ignoring an entry of {key}; the supported assignor is {supported}"
            );
        }
    }
}

/// Returns the number of bytes to read at a time while loading.
pub fn load_buffer_size(config: &NodeConfig, kind: CoordinatorType) -> u32 {
    let key = match kind {
        CoordinatorType::Groups => "offsets.load.buffer.size",
        CoordinatorType::Transactions => "transaction.state.log.load.buffer.size",
        CoordinatorType::Share => "share.coordinator.load.buffer.size",
    };
    u32::try_from(config.integer(key)).unwrap_or(u32::MAX)
}

/// Returns the creation parameters of a coordinator's internal topic.
pub fn internal_topic(config: &NodeConfig, kind: CoordinatorType) -> v1::NewTopic {
    let integer_text = |key: &str| config.integer(key).to_string();
    let (partitions, replicas, configs) = match kind {
        CoordinatorType::Groups => (
            "offsets.topic.num.partitions",
            config_i32(config, "offsets.topic.replication.factor"),
            vec![
                ("cleanup.policy", "compact".to_owned()),
                ("compression.type", "producer".to_owned()),
                ("segment.bytes", integer_text("offsets.topic.segment.bytes")),
            ],
        ),
        CoordinatorType::Transactions => (
            "transaction.state.log.num.partitions",
            config_i32(config, "transaction.state.log.replication.factor"),
            vec![
                ("cleanup.policy", "compact".to_owned()),
                ("compression.type", "uncompressed".to_owned()),
                (
                    "min.insync.replicas",
                    integer_text("transaction.state.log.min.isr"),
                ),
                (
                    "segment.bytes",
                    integer_text("transaction.state.log.segment.bytes"),
                ),
                ("unclean.leader.election.enable", "false".to_owned()),
            ],
        ),
        CoordinatorType::Share => {
            let (replicas, min_isr) = share_state_replication(config);
            let configs = vec![
                // An update does not replace the one before it, so the coordinator prunes the log instead.
                ("cleanup.policy", "delete".to_owned()),
                ("compression.type", "producer".to_owned()),
                ("min.insync.replicas", min_isr.to_string()),
                ("retention.bytes", "-1".to_owned()),
                ("retention.ms", "-1".to_owned()),
                (
                    "segment.bytes",
                    integer_text("share.coordinator.state.topic.segment.bytes"),
                ),
                ("unclean.leader.election.enable", "false".to_owned()),
            ];
            ("share.coordinator.state.topic.num.partitions", replicas, configs)
        }
    };
    let entry = |(key, value): (&str, String)| v1::ConfigEntry {
        key: key.to_owned(),
        value: Some(value),
    };
    v1::NewTopic {
        name: kind.topic().to_owned(),
        partitions: Some(config_i32(config, partitions)),
        replication_factor: Some(replicas),
        configs: configs.into_iter().map(entry).collect(),
        ..Default::default()
    }
}

/// Returns the replication factor and the minimum ISR size of the share state topic. A cluster that is configured as too
/// small for three replicas of the offsets topic needs no further keys for share groups.
fn share_state_replication(config: &NodeConfig) -> (i32, i32) {
    let configured_or_at_most = |key, limit: i32| match config.raw_value(key) {
        Some(_) => config_i32(config, key),
        None => config_i32(config, key).min(limit),
    };
    let offsets_replicas = config_i32(config, "offsets.topic.replication.factor");
    let replicas = configured_or_at_most(
        "share.coordinator.state.topic.replication.factor",
        offsets_replicas,
    );
    let min_isr = configured_or_at_most("share.coordinator.state.topic.min.isr", (replicas - 1).max(1));
    (replicas, min_isr)
}

fn config_i32(config: &NodeConfig, key: &str) -> i32 {
    i32::try_from(config.integer(key)).unwrap_or(i32::MAX)
}
