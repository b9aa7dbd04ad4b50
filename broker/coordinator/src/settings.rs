//! Coordinator settings, and the definitions of the internal topics, which are created on first use (G-1, T-35).
//!
//! This module must not know its callers.

use std::time::Duration;

use config::{NodeConfig, NodeKey, keys};
use coordinator_core::{CoordinatorType, Settings};
use groups_core::{Assignor, ConsumerSettings, GroupConfig, ShareSettings, StreamsConfig, StreamsSettings};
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
            Some(keys::OFFSETS_TOPIC_COMPRESSION_CODEC),
            keys::OFFSETS_COMMIT_TIMEOUT_MS,
        ),
        CoordinatorType::Transactions => (None, keys::OFFSETS_COMMIT_TIMEOUT_MS),
        CoordinatorType::Share => (
            Some(keys::SHARE_COORDINATOR_STATE_TOPIC_COMPRESSION_CODEC),
            keys::SHARE_COORDINATOR_WRITE_TIMEOUT_MS,
        ),
    };
    let codec_id = codec_key.and_then(|key| u8::try_from(config.get(key)).ok());
    WriteSettings {
        codec: codec_id.and_then(Codec::from_id).unwrap_or(Codec::None),
        timeout: config.millis(timeout_key),
    }
}

/// Reads the shard settings from the node config.
pub fn shard_settings(config: &NodeConfig) -> Settings {
    let groups = groups_core::Settings {
        initial_rebalance_delay: config.millis(keys::GROUP_INITIAL_REBALANCE_DELAY_MS),
        session_timeout_ms_min: config_i32(config, keys::GROUP_MIN_SESSION_TIMEOUT_MS),
        session_timeout_ms_max: config_i32(config, keys::GROUP_MAX_SESSION_TIMEOUT_MS),
        members_max: config.size(keys::GROUP_MAX_SIZE),
        offset_metadata_units_max: config.size(keys::OFFSET_METADATA_MAX_BYTES),
        offsets_retention: Duration::from_secs(
            60 * config.get(keys::OFFSETS_RETENTION_MINUTES).unsigned_abs(),
        ),
        expiry_interval: config.millis(keys::OFFSETS_RETENTION_CHECK_INTERVAL_MS),
        consumer: consumer_settings(config),
        share: ShareSettings {
            defaults: GroupConfig {
                session_timeout: config.millis(keys::GROUP_SHARE_SESSION_TIMEOUT_MS),
                heartbeat_interval: config.millis(keys::GROUP_SHARE_HEARTBEAT_INTERVAL_MS),
                assignment_interval: config.millis(keys::GROUP_SHARE_ASSIGNMENT_INTERVAL_MS),
                offloads_assignor: false,
            },
            members_max: config.size(keys::GROUP_SHARE_MAX_SIZE),
        },
        streams: streams_settings(config),
    };
    let transactions = transactions_core::Settings {
        timeout_ms_max: config_i32(config, keys::TRANSACTION_MAX_TIMEOUT_MS),
        abort_interval: config.millis(keys::TRANSACTION_ABORT_TIMED_OUT_TRANSACTION_CLEANUP_INTERVAL_MS),
        id_expiration_ms: config.get(keys::TRANSACTIONAL_ID_EXPIRATION_MS),
        expiry_interval: config.millis(keys::TRANSACTION_REMOVE_EXPIRED_TRANSACTION_CLEANUP_INTERVAL_MS),
        defer_timeout: config.millis(keys::ADD_PARTITIONS_TO_TXN_RETRY_BACKOFF_MAX_MS),
    };
    let share = share_groups_core::Settings {
        updates_per_snapshot: config.size(keys::SHARE_COORDINATOR_SNAPSHOT_UPDATE_RECORDS_PER_SNAPSHOT),
        prune_interval: config.millis(keys::SHARE_COORDINATOR_STATE_TOPIC_PRUNE_INTERVAL_MS),
    };
    Settings {
        groups,
        transactions,
        share,
    }
}

fn consumer_settings(config: &NodeConfig) -> ConsumerSettings {
    let names = config.get(keys::GROUP_CONSUMER_ASSIGNORS);
    let mut assignors = names.iter().filter_map(|name| find_assignor(name));
    let policy = config
        .get(keys::GROUP_CONSUMER_MIGRATION_POLICY)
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
            session_timeout: config.millis(keys::GROUP_CONSUMER_SESSION_TIMEOUT_MS),
            heartbeat_interval: config.millis(keys::GROUP_CONSUMER_HEARTBEAT_INTERVAL_MS),
            assignment_interval: config.millis(keys::GROUP_CONSUMER_ASSIGNMENT_INTERVAL_MS),
            offloads_assignor: config.get(keys::GROUP_CONSUMER_ASSIGNOR_OFFLOAD_ENABLE),
        },
        members_max: config.size(keys::GROUP_CONSUMER_MAX_SIZE),
        default_assignor,
        other_assignor,
        allows_upgrade: matches!(policy.as_str(), "upgrade" | "bidirectional"),
        allows_downgrade: matches!(policy.as_str(), "downgrade" | "bidirectional"),
        regex_refresh_interval: config.millis(keys::GROUP_CONSUMER_REGEX_REFRESH_INTERVAL_MS),
        commit_timeout: config.millis(keys::OFFSETS_COMMIT_TIMEOUT_MS),
        ..defaults
    }
}

fn streams_settings(config: &NodeConfig) -> StreamsSettings {
    StreamsSettings {
        defaults: StreamsConfig {
            timing: GroupConfig {
                session_timeout: config.millis(keys::GROUP_STREAMS_SESSION_TIMEOUT_MS),
                heartbeat_interval: config.millis(keys::GROUP_STREAMS_HEARTBEAT_INTERVAL_MS),
                assignment_interval: config.millis(keys::GROUP_STREAMS_ASSIGNMENT_INTERVAL_MS),
                offloads_assignor: false,
            },
            initial_rebalance_delay: config.millis(keys::GROUP_STREAMS_INITIAL_REBALANCE_DELAY_MS),
            standby_replicas: config.size(keys::GROUP_STREAMS_NUM_STANDBY_REPLICAS),
            warmup_replicas: config.size(keys::GROUP_STREAMS_NUM_WARMUP_REPLICAS),
            acceptable_recovery_lag: config.get(keys::GROUP_STREAMS_ACCEPTABLE_RECOVERY_LAG),
            task_offset_interval: config.millis(keys::GROUP_STREAMS_TASK_OFFSET_INTERVAL_MS),
            rack_aware_tags: config.get(keys::GROUP_STREAMS_RACK_AWARE_ASSIGNMENT_TAGS),
        },
        members_max: config.size(keys::GROUP_STREAMS_MAX_SIZE),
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
    for name in config.get(keys::GROUP_CONSUMER_ASSIGNORS) {
        if find_assignor(&name).is_none() {
            warn!(
                name,
                "ignoring an entry of group.consumer.assignors; the supported assignors are uniform and range"
            );
        }
    }
    let only_assignors = [
        (
            keys::GROUP_SHARE_ASSIGNORS,
            "simple",
            "org.apache.kafka.coordinator.group.assignor.SimpleAssignor",
        ),
        (
            keys::GROUP_STREAMS_ASSIGNORS,
            "sticky",
            "org.apache.kafka.coordinator.group.streams.assignor.StickyTaskAssignor",
        ),
    ];
    for (key, supported, class) in only_assignors {
        for name in config
            .get(key)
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
        CoordinatorType::Groups => keys::OFFSETS_LOAD_BUFFER_SIZE,
        CoordinatorType::Transactions => keys::TRANSACTION_STATE_LOG_LOAD_BUFFER_SIZE,
        CoordinatorType::Share => keys::SHARE_COORDINATOR_LOAD_BUFFER_SIZE,
    };
    u32::try_from(config.get(key)).unwrap_or(u32::MAX)
}

fn config_i32(config: &NodeConfig, key: NodeKey<i64>) -> i32 {
    i32::try_from(config.get(key)).unwrap_or(i32::MAX)
}
