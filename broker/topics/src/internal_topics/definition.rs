//! The size and the configs of each internal topic.

use config::{NodeConfig, NodeKey, keys};
use grpc::v1;
use metadata::internal_topics::InternalTopic;
use metadata::schema_registry::PROTECTED;

/// The treatment of a config once the topic exists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Rule {
    /// Records would be lost or rejected with another value, so this one is restored.
    Required,
    /// An operator may choose another value, but the default for ordinary topics must not apply.
    Default,
    /// The value is set only at the creation.
    Initial,
}

pub(super) type Config = (&'static str, String, Rule);

/// An internal topic as this broker would create it.
pub(super) struct Definition {
    pub(super) partitions: i32,
    pub(super) replicas: i32,
    pub(super) configs: Vec<Config>,
}

/// Returns the creation parameters of an internal topic.
pub fn new_topic(config: &NodeConfig, topic: InternalTopic) -> v1::NewTopic {
    let definition = Definition::of(config, topic);
    let entry = |(key, value, _): Config| v1::ConfigEntry {
        key: key.to_owned(),
        value: Some(value),
    };
    v1::NewTopic {
        name: topic.name().to_owned(),
        partitions: Some(definition.partitions),
        replication_factor: Some(definition.replicas),
        configs: definition.configs.into_iter().map(entry).collect(),
        ..Default::default()
    }
}

impl Definition {
    pub(super) fn of(config: &NodeConfig, topic: InternalTopic) -> Self {
        match topic {
            InternalTopic::Offsets => offsets(config),
            InternalTopic::Transactions => transactions(config),
            InternalTopic::ShareState => share_state(config),
            InternalTopic::Audit => audit(config),
            InternalTopic::Schemas => schemas(config),
        }
    }
}

fn offsets(config: &NodeConfig) -> Definition {
    Definition {
        partitions: config_i32(config, keys::OFFSETS_TOPIC_NUM_PARTITIONS),
        replicas: config_i32(config, keys::OFFSETS_TOPIC_REPLICATION_FACTOR),
        configs: vec![
            required("cleanup.policy", "compact"),
            initial("compression.type", &"producer"),
            initial("segment.bytes", &config.get(keys::OFFSETS_TOPIC_SEGMENT_BYTES)),
        ],
    }
}

fn transactions(config: &NodeConfig) -> Definition {
    Definition {
        partitions: config_i32(config, keys::TRANSACTION_STATE_LOG_NUM_PARTITIONS),
        replicas: config_i32(config, keys::TRANSACTION_STATE_LOG_REPLICATION_FACTOR),
        configs: vec![
            required("cleanup.policy", "compact"),
            initial("compression.type", &"uncompressed"),
            initial(
                "min.insync.replicas",
                &config.get(keys::TRANSACTION_STATE_LOG_MIN_ISR),
            ),
            initial(
                "segment.bytes",
                &config.get(keys::TRANSACTION_STATE_LOG_SEGMENT_BYTES),
            ),
            default("unclean.leader.election.enable", "false"),
        ],
    }
}

fn share_state(config: &NodeConfig) -> Definition {
    let (replicas, min_isr) = share_state_replication(config);
    Definition {
        partitions: config_i32(config, keys::SHARE_COORDINATOR_STATE_TOPIC_NUM_PARTITIONS),
        replicas,
        configs: vec![
            // An update does not replace the one before it, so the coordinator prunes the log instead.
            required("cleanup.policy", "delete"),
            initial("compression.type", &"producer"),
            initial("min.insync.replicas", &min_isr),
            required("retention.bytes", "-1"),
            required("retention.ms", "-1"),
            initial(
                "segment.bytes",
                &config.get(keys::SHARE_COORDINATOR_STATE_TOPIC_SEGMENT_BYTES),
            ),
            default("unclean.leader.election.enable", "false"),
        ],
    }
}

fn audit(config: &NodeConfig) -> Definition {
    Definition {
        partitions: 1,
        replicas: config_i32(config, keys::OFFSETS_TOPIC_REPLICATION_FACTOR),
        configs: vec![
            // Events have no keys.
            required("cleanup.policy", "delete"),
            default("max.message.bytes", "2097152"),
            // With a size limit, a flood would push out earlier events.
            default("retention.bytes", "-1"),
            // To add this later could delete events that the operator means to keep.
            initial("retention.ms", &"7776000000"),
            default("unclean.leader.election.enable", "false"),
        ],
    }
}

fn schemas(config: &NodeConfig) -> Definition {
    let replicas = config_i32(config, keys::OFFSETS_TOPIC_REPLICATION_FACTOR);
    Definition {
        partitions: 1,
        replicas,
        configs: vec![
            required(PROTECTED, "true"),
            required("cleanup.policy", "compact"),
            // A schema that is lost after its ID was given out would let another schema get that ID.
            required("flush.messages", "1"),
            default("max.message.bytes", "33554432"),
            initial("min.insync.replicas", &if replicas < 3 { 1 } else { 2 }),
            default("unclean.leader.election.enable", "false"),
        ],
    }
}

fn required(key: &'static str, value: &str) -> Config {
    (key, value.to_owned(), Rule::Required)
}

fn default(key: &'static str, value: &str) -> Config {
    (key, value.to_owned(), Rule::Default)
}

fn initial(key: &'static str, value: &dyn ToString) -> Config {
    (key, value.to_string(), Rule::Initial)
}

/// Returns the replication factor and the minimum ISR size of the share state topic. A cluster that is configured as too
/// small for three replicas of the offsets topic needs no further keys for share groups.
fn share_state_replication(config: &NodeConfig) -> (i32, i32) {
    let configured_or_at_most = |key: NodeKey<i64>, limit: i32| match config.raw_value(key.name) {
        Some(_) => config_i32(config, key),
        None => config_i32(config, key).min(limit),
    };
    let offsets_replicas = config_i32(config, keys::OFFSETS_TOPIC_REPLICATION_FACTOR);
    let replicas = configured_or_at_most(
        keys::SHARE_COORDINATOR_STATE_TOPIC_REPLICATION_FACTOR,
        offsets_replicas,
    );
    let min_isr = configured_or_at_most(keys::SHARE_COORDINATOR_STATE_TOPIC_MIN_ISR, (replicas - 1).max(1));
    (replicas, min_isr)
}

fn config_i32(config: &NodeConfig, key: NodeKey<i64>) -> i32 {
    i32::try_from(config.get(key)).unwrap_or(i32::MAX)
}
