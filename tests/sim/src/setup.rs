//! Node and topic configuration for a plan.

use std::sync::Arc;
use std::time::Duration;

use broker_core::coordinator::{GROUP_METADATA_TOPIC, SHARE_STATE_TOPIC, Settings, TRANSACTION_STATE_TOPIC};
use broker_core::lifecycle::LifecycleConfig;
use broker_core::{group, share, transaction};
use controller_core::command::{CreateTopics, NewTopic};
use controller_core::settings;
use ids::{BrokerId, ControllerId, PartitionId};
use metadata::config::{ConfigLayers, NodeConfig, NodeId, Role, TopicDefaults, TopicSettings};
use metadata::feature::{MILLRACE_VERSION, SupportedFeatures, TRANSACTION_VERSION};
use metadata::image::Image;
use metadata::record::ConfigResource;
use partition_log::{CleanupPolicy, LogConfig, RemoteTier};

use crate::broker::{CLUSTER, Config, CoordinatorConfig, LineageFile};
use crate::client::HEARTBEAT_INTERVAL;
use crate::message::{LEDGER, MIRRORED};
use crate::plan::{DisklessPlan, FaultKind, Plan, TieringMode, TopicKind};
use crate::quorum::{ELECTION_TIMEOUT_MAX, ELECTION_TIMEOUT_MIN};

/// `metadata.max.idle.interval.ms`.
const IDLE_INTERVAL: Duration = Duration::from_millis(500);

/// Returns the ID of the controller with this index.
#[must_use]
pub fn controller_id(index: usize) -> i32 {
    i32::try_from(index).expect("few") + 1
}

/// Returns the ID of the broker with this index.
#[must_use]
pub fn broker_id(index: usize) -> i32 {
    i32::try_from(index).expect("few") + 101
}

/// The key for the ISR size that an acknowledgement requires.
pub const MIN_ISR: &str = "min.insync.replicas";
/// The key for the number of records between syncs.
pub const FLUSH_MESSAGES: &str = "flush.messages";
/// The key for the age at which a segment rolls.
pub const SEGMENT_MS: &str = "segment.ms";
/// A batch must fit into a segment, and the snapshot of a share partition can exceed the run's segment size.
const SHARE_STATE_SEGMENT_BYTES_MIN: u32 = 8 * 1024;

/// Returns a topic's log configuration: the run's broker defaults with the topic's overrides.
#[must_use]
pub fn log_config(config: &Config, image: &Image, partition: PartitionId, topic: &str) -> LogConfig {
    let broker = compacted_log_config(config, topic).unwrap_or(&config.log);
    let altered = image.configs.get(&ConfigResource::Topic(topic.to_owned()));
    let number = |key: &str| altered?.get(key)?.trim().parse().ok();
    let mut log = LogConfig {
        flush_messages: number(FLUSH_MESSAGES).unwrap_or(broker.flush_messages),
        segment_ms: number(SEGMENT_MS).unwrap_or(broker.segment_ms),
        ..broker.clone()
    };
    if let Some(retention) = config.retention.filter(|_| topic == LEDGER) {
        (log.segment_bytes, log.retention_bytes) = (retention.segment_bytes, Some(retention.retention_bytes));
        if log.cleanup.compacts() {
            log.cleanup = CleanupPolicy::CompactAndDelete;
        }
    }
    if let Some((plan, settings)) = config.tiering.zip(tiered_topic_settings(config, image, topic)) {
        let millis = |limit: Duration| limit.as_millis() as u64;
        if is_plain(topic) || [LEDGER, MIRRORED].contains(&topic) {
            log.segment_bytes = plan.segment_bytes;
        }
        if settings.cleanup.compact && settings.cleanup.delete {
            log.cleanup = CleanupPolicy::CompactAndDelete;
        }
        if settings.is_diskless {
            log.flush_messages = u64::MAX;
        }
        if settings.is_diskless && topic == GROUP_METADATA_TOPIC {
            log.segment_bytes = log.segment_bytes.max(DisklessPlan::OFFSETS_SEGMENT_BYTES_MIN);
        }
        log.retention_bytes = settings.retention_bytes;
        log.retention_ms = settings.retention.map(millis);
        log.remote = settings.tiering.and_then(|tiering| {
            let retention = RemoteTier {
                local_retention_ms: tiering.local_retention.map(millis),
                local_retention_bytes: tiering.local_retention_bytes,
                ..RemoteTier::default()
            };
            remote_log::remote_tier(image, partition, retention)
        });
    }
    if image.is_retention_paused(partition.topic) {
        log.retention_bytes = None;
        log.compaction.min_lag_ms = u64::MAX;
        log.compaction.max_lag_ms = None;
    }
    if topic == SHARE_STATE_TOPIC {
        log.segment_bytes = log.segment_bytes.max(SHARE_STATE_SEGMENT_BYTES_MIN);
    }
    log
}

fn compacted_log_config<'a>(config: &'a Config, topic: &str) -> Option<&'a LogConfig> {
    let is_tiered = config
        .tiering
        .is_some_and(|plan| plan.kind(topic) == TopicKind::Tiered);
    config
        .compacted_log
        .as_ref()
        .filter(|_| may_be_compacted(topic) && !is_tiered)
}

/// Returns the effective settings of a diskless topic, or of one that the run tiers, even while its tiering is off.
#[must_use]
pub fn tiered_topic_settings(config: &Config, image: &Image, topic: &str) -> Option<TopicSettings> {
    let plan = config
        .tiering
        .filter(|plan| plan.kind(topic) != TopicKind::Classic)?;
    let mut settings = TopicSettings::effective(&ConfigLayers {
        topic: &image.configs.get(&ConfigResource::Topic(topic.to_owned())),
        node_dynamic: &(),
        cluster: &(),
        node: &config.node,
    });
    if let Some(log) = compacted_log_config(config, topic) {
        // The checkers expect the newest value of each key, except in the transactions' topic.
        (settings.cleanup.compact, settings.cleanup.delete) = (true, topic == LEDGER);
        settings.retention = None;
        settings.retention_bytes.take_if(|_| topic != LEDGER);
        settings.segment_bytes = plan.segment_bytes;
        settings.dirty_ppm_min = log.compaction.min_dirty_ppm;
        settings.compaction_lag_max = log.compaction.max_lag_ms.map(Duration::from_millis);
    }
    let id = image.topic_names.get(topic);
    if id.is_some_and(|id| image.is_retention_paused(*id)) {
        settings = settings.with_retention_paused();
    }
    Some(settings)
}

/// Returns true for topics that plain producers and consumers use, and that may be deleted.
#[must_use]
pub fn is_plain(topic: &str) -> bool {
    ![
        GROUP_METADATA_TOPIC,
        TRANSACTION_STATE_TOPIC,
        SHARE_STATE_TOPIC,
        LEDGER,
        MIRRORED,
    ]
    .contains(&topic)
}

/// Returns true for topics that are compacted when the run enables compaction: the first plain one, the topics of the
/// group and transaction coordinators, and the ledger.
#[must_use]
pub fn may_be_compacted(topic: &str) -> bool {
    ["topic-0", GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC, LEDGER].contains(&topic)
}

/// Returns true if `min.insync.replicas` changed for an existing topic.
#[must_use]
pub fn min_isr_altered(before: &Image, after: &Image) -> bool {
    let value_of = |image: &Image, resource: &ConfigResource| {
        let values = image.configs.get(resource)?;
        values.get(MIN_ISR).cloned()
    };
    let mut resources = before.configs.keys();
    resources.any(|resource| {
        let (was, is) = (value_of(before, resource), value_of(after, resource));
        was.is_some() && is.is_some() && was != is
    })
}

/// Short enough for several preferred leader elections in a run.
const REBALANCE_INTERVAL: Duration = Duration::from_secs(5);

const COORDINATORS: Settings = Settings {
    groups: group::Settings {
        initial_rebalance_delay: Duration::from_millis(300),
        session_timeout_ms_min: 100,
        session_timeout_ms_max: 60_000,
        members_max: 100,
        offset_metadata_units_max: 4096,
        offsets_retention: Duration::from_secs(7 * 24 * 3600),
        expiry_interval: Duration::from_secs(600),
        consumer: group::ConsumerSettings::DEFAULT,
        share: group::ShareSettings::DEFAULT,
        streams: group::StreamsSettings::DEFAULT,
    },
    share: share::Settings::DEFAULT,
    transactions: transaction::Settings {
        timeout_ms_max: 60_000,
        abort_interval: Duration::from_millis(300),
        id_expiration_ms: 2_500,
        expiry_interval: Duration::from_secs(1),
        defer_timeout: Duration::from_millis(100),
    },
};

fn coordinator_settings(plan: &Plan) -> Settings {
    let mut settings = COORDINATORS;
    if let Some(retention) = plan.retention {
        settings.groups.offsets_retention = retention.offsets_retention;
        settings.groups.expiry_interval = retention.check_interval;
    }
    if let Some(groups) = &plan.groups {
        settings.groups.consumer.commit_timeout = groups.commit_timeout;
    }
    if let (Some(groups), Some(group)) = (&plan.groups, plan.consumer_group()) {
        let consumer = &mut settings.groups.consumer;
        consumer.defaults = group::GroupConfig {
            session_timeout: Duration::from_millis(
                groups.member_config.session_timeout_ms.unsigned_abs().into(),
            ),
            heartbeat_interval: HEARTBEAT_INTERVAL,
            assignment_interval: group.assignment_interval,
            offloads_assignor: true,
        };
        consumer.offload_size_min = group.offload_size_min;
    }
    if let Some(group) = plan.share_group() {
        settings.share = group.coordinator;
        settings.groups.share.defaults = group::GroupConfig {
            session_timeout: Duration::from_secs(3),
            heartbeat_interval: HEARTBEAT_INTERVAL,
            assignment_interval: Duration::from_millis(100),
            offloads_assignor: false,
        };
    }
    if let Some(group) = plan.streams_group() {
        let defaults = &mut settings.groups.streams.defaults;
        defaults.timing = group::GroupConfig {
            session_timeout: Duration::from_secs(3),
            heartbeat_interval: HEARTBEAT_INTERVAL,
            assignment_interval: group.assignment_interval,
            offloads_assignor: false,
        };
        defaults.initial_rebalance_delay = group.assignment_interval;
        (defaults.standby_replicas, defaults.warmup_replicas) =
            (group.standby_replicas, group.warmup_replicas);
    }
    settings
}

/// The settings of every controller.
#[must_use]
pub fn controller_settings(plan: &Plan) -> settings::Settings {
    settings::Settings {
        authorizer: None,
        initial_credentials: Vec::new(),
        initial_levels: [MILLRACE_VERSION, TRANSACTION_VERSION]
            .iter()
            .filter(|_| plan.upgrades)
            .map(|name| ((*name).to_owned(), 0))
            .collect(),
        mutation_window: Duration::from_secs(11),
        cluster_id: CLUSTER.to_owned(),
        session_timeout: plan.session_timeout,
        unclean_election_wait: Duration::from_secs(30),
        restart_lease_timeout: Duration::from_secs(8),
        restart_isr_margin: 0,
        disconnect_grace: Duration::from_millis(1000),
        witness_silence_timeout: plan.witnesses.then_some(Duration::from_millis(2300)),
        heartbeat_interval: plan.heartbeat_interval,
        idle_interval: Some(IDLE_INTERVAL),
        quorum_lease: ELECTION_TIMEOUT_MIN,
        demotion_timeout: ELECTION_TIMEOUT_MAX,
        leader_imbalance_check_interval: Some(REBALANCE_INTERVAL),
        topics: TopicDefaults {
            partitions: 1,
            replication_factor: 1,
            auto_create: false,
            delete_enabled: true,
        },
        node: Arc::new(NodeConfig::with_defaults(Role::Controller, NodeId(1))),
    }
}

/// The configuration of a broker.
#[must_use]
pub fn broker_config(plan: &Plan, id: i32, levels: SupportedFeatures, lineage: LineageFile) -> Config {
    let controllers = (0..plan.topology.controllers).map(|index| ControllerId(controller_id(index)));
    let log = LogConfig {
        segment_bytes: plan.segment_bytes,
        index_interval_bytes: 256,
        flush_messages: if plan.flush_every_batch { 1 } else { u64::MAX },
        retention_ms: None,
        timestamp_after_max_ms: u64::MAX >> 1,
        ..LogConfig::default()
    };
    Config {
        me: BrokerId(id),
        levels,
        lineage,
        checks_lineage: plan
            .faults
            .iter()
            .any(|fault| matches!(fault.kind, FaultKind::Rollback | FaultKind::Restore)),
        controllers: controllers.collect(),
        lag_max: plan.lag_max,
        is_witness: plan.witnesses,
        timing: LifecycleConfig {
            heartbeat_interval: plan.heartbeat_interval,
            session_timeout: plan.session_timeout,
            registration_timeout: Duration::from_secs(60),
            directory_failure_timeout: Duration::from_secs(30),
            restart_lease_wait: Duration::from_secs(if plan.leases { 5 } else { 0 }),
        },
        idle_interval: IDLE_INTERVAL,
        compacted_log: plan.compaction.map(|compaction| LogConfig {
            segment_bytes: compaction.segment_bytes,
            cleanup: CleanupPolicy::Compact,
            compaction: compaction.policy,
            ..log.clone()
        }),
        cleaner: plan.compaction.map(|compaction| compaction.limits),
        retention: plan.retention,
        tiering: plan.tiering,
        mirror: None,
        node: Arc::new(NodeConfig::with_defaults(Role::Broker, NodeId(id))),
        moves_logs: plan.faults.iter().any(|fault| fault.kind == FaultKind::MoveLogs),
        log,
        checkpoint_interval: plan.checkpoint_interval,
        write_max: Duration::from_micros(500),
        coordinators: plan.groups.as_ref().map(|groups| CoordinatorConfig {
            settings: coordinator_settings(plan),
            write_timeout: groups.commit_timeout,
            skips_verification: plan.transactions.as_ref().is_some_and(|it| it.skips_verification),
            consumer_group: groups.consumer_group,
            has_streams_group: groups.streams_group.is_some(),
            share_config: groups.share_group.map(|group| group.config()),
            seed: plan.seed,
        }),
    }
}

/// Returns the name and partition count of every topic of a plan, plain topics first. Topics are identified by their
/// index here.
#[must_use]
pub fn topics(plan: &Plan) -> Vec<(String, usize)> {
    let plain = plan
        .topics
        .iter()
        .enumerate()
        .map(|(index, count)| (format!("topic-{index}"), *count));
    let groups = plan
        .groups
        .iter()
        .map(|groups| (GROUP_METADATA_TOPIC, groups.partitions));
    let transactions = plan
        .transactions
        .iter()
        .flat_map(|all| [(TRANSACTION_STATE_TOPIC, all.partitions), (LEDGER, 3)]);
    plain
        .chain(
            groups
                .chain(transactions)
                .chain(
                    plan.share_group()
                        .map(|group| (SHARE_STATE_TOPIC, group.state_partitions)),
                )
                .map(|(name, count)| (name.to_owned(), count)),
        )
        .collect()
}

/// Returns the name of the topic with this index.
#[must_use]
pub fn topic_name(plan: &Plan, index: usize) -> String {
    topics(plan).swap_remove(index).0
}

/// Builds the request that creates a topic of a plan.
#[must_use]
pub fn create_topic_request(plan: &Plan, index: usize, entropy: u128) -> CreateTopics {
    let number = |count: usize| Some(i32::try_from(count).expect("few"));
    let (name, partitions) = topics(plan).swap_remove(index);
    CreateTopics {
        topics: vec![NewTopic {
            configs: topic_configs(plan, index, &name),
            name,
            partitions: number(partitions),
            replication_factor: number(plan.replication),
            ..NewTopic::default()
        }],
        validate_only: false,
        timeout_ms: 5000,
        strict_quota: false,
        entropy,
    }
}

/// Returns the configs with which a topic is created.
#[must_use]
pub fn topic_configs(plan: &Plan, index: usize, name: &str) -> Vec<(String, Option<String>)> {
    let minimum = [(MIN_ISR.to_owned(), Some(plan.min_isr.to_string()))];
    let unclean = plan.unclean.then(|| {
        (
            "unclean.leader.election.enable".to_owned(),
            Some("true".to_owned()),
        )
    });
    let tiering = plan
        .tiering
        .map(|plan| plan.topic_configs(index, name, TieringMode::Enabled))
        .into_iter()
        .flatten();
    let tiering = tiering.map(|(key, value)| (key, Some(value)));
    minimum.into_iter().chain(unclean).chain(tiering).collect()
}
