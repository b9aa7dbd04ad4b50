//! Node and topic configuration for a plan.

use std::sync::Arc;
use std::time::Duration;

use broker_core::lifecycle::LifecycleConfig;
use config::{NodeConfig, TopicDefaults, TopicSettings};
use controller_core::command::{CreateTopics, NewTopic};
use controller_core::settings;
use coordinator_core::{GROUP_METADATA_TOPIC, SHARE_STATE_TOPIC, Settings, TRANSACTION_STATE_TOPIC};
use ids::BrokerId;
use metadata::feature::{MILLRACE_VERSION, TRANSACTION_VERSION};
use metadata::image::Image;
use metadata::record::{ConfigResource, Endpoint, SecurityProtocol};

use crate::client::HEARTBEAT_INTERVAL;
use crate::message::{DEAD_LETTERS, LEDGER, MIRRORED};
use crate::plan::{BalancerPlan, CompactionPlan, DisklessPlan, Plan, TieringMode, TopicKind};
use crate::quorum::{ELECTION_TIMEOUT_MAX, ELECTION_TIMEOUT_MIN};

/// The cluster ID of every run.
pub const CLUSTER: &str = "sim-cluster";
/// The name of every broker's listener.
pub const LISTENER: &str = "PLAINTEXT";
/// The longest time that a fetch waits for records.
pub const FETCH_WAIT_MS: i32 = 400;
/// The bytes per partition in a fetch response. They are few, so that copying a log takes several responses.
pub const PARTITION_BYTES_MAX: i32 = 1024;
/// `metadata.max.idle.interval.ms`.
pub const IDLE_INTERVAL: Duration = Duration::from_millis(500);

/// Returns the ID of the controller with this index.
#[must_use]
pub fn controller_id(index: usize) -> i32 {
    i32::try_from(index).expect("few") + 1
}

/// Returns the ID of the broker with this index.
#[must_use]
pub fn broker_id(index: usize) -> i32 {
    i32::try_from(index).expect("few") + i32::from(crate::plan::FIRST_BROKER_ID)
}

/// The key for the ISR size that an acknowledgement requires.
pub const MIN_ISR: &str = "min.insync.replicas";
/// The key for the number of records between syncs.
pub const FLUSH_MESSAGES: &str = "flush.messages";
/// The key for the age at which a segment rolls.
pub const SEGMENT_MS: &str = "segment.ms";
/// A batch must fit into a segment, and the snapshot of a share partition can exceed the run's segment size.
const SHARE_SEGMENT_BYTES_MIN: u32 = 8 * 1024;
/// In a snapshot, each record in flight may need a range of 20 bytes. The rest is room for the headers.
const SNAPSHOT_BYTES_PER_RECORD: u32 = 24;

/// Gives a topic the sizes and the cleanup policy of the run, which are far below the limits of a valid config.
pub fn adjust_topic(plan: &Plan, topic: &str, settings: &mut TopicSettings) {
    let kind = plan
        .tiering
        .map_or(TopicKind::Classic, |tiering| tiering.kind(topic));
    settings.segment_bytes = plan.segment_bytes;
    // An internal topic that is adopted after a rollback gets its usual policy, and the checkers expect one for the whole run.
    settings.cleanup.compact = false;
    settings.cleanup.delete = true;
    if let Some(compaction) = plan.compaction
        && is_compacted(plan, topic)
    {
        compact(compaction, topic, settings);
    }
    if let Some(retention) = plan.retention
        && topic == LEDGER
    {
        settings.segment_bytes = retention.segment_bytes;
        settings.cleanup.delete = true;
        if kind == TopicKind::Classic {
            settings.retention_bytes = Some(retention.retention_bytes);
        }
    }
    if let Some(deletions) = plan.deletions
        && is_plain(topic)
    {
        settings.segment_bytes = deletions.segment_bytes;
        settings.retention = deletions.retention;
    }
    if let Some(tiering) = plan.tiering
        && kind != TopicKind::Classic
    {
        settings.cleanup.delete |= topic == LEDGER;
        if is_plain(topic) || [LEDGER, MIRRORED].contains(&topic) || settings.cleanup.compact {
            settings.segment_bytes = tiering.segment_bytes;
        }
    }
    let segment_bytes_min = match topic {
        GROUP_METADATA_TOPIC if kind == TopicKind::Diskless => DisklessPlan::OFFSETS_SEGMENT_BYTES_MIN,
        SHARE_STATE_TOPIC => {
            let in_flight_max = plan.share_group().map_or(0, |group| group.delivery.in_flight_max);
            SHARE_SEGMENT_BYTES_MIN.max(in_flight_max as u32 * SNAPSHOT_BYTES_PER_RECORD)
        }
        DEAD_LETTERS => SHARE_SEGMENT_BYTES_MIN,
        _ => 0,
    };
    settings.segment_bytes = settings.segment_bytes.max(segment_bytes_min);
    if let Some(group) = plan.consumer_group()
        && topic == GROUP_METADATA_TOPIC
    {
        settings.batch_bytes_max = group.batch_bytes_max;
    }
}

/// The checkers expect the newest value of each key, except in the transactions' topic.
fn compact(plan: CompactionPlan, topic: &str, settings: &mut TopicSettings) {
    settings.segment_bytes = plan.segment_bytes;
    settings.cleanup.compact = true;
    settings.cleanup.delete = false;
    settings.retention = None;
    if topic != LEDGER {
        settings.retention_bytes = None;
    }
    settings.dirty_ppm_min = plan.policy.min_dirty_ppm;
    settings.compaction_lag_max = plan.policy.max_lag_ms.map(Duration::from_millis);
    settings.tombstone_retention = Duration::from_millis(plan.policy.delete_retention_ms);
}

/// Returns true for topics that plain producers and consumers use, and that may be deleted.
#[must_use]
pub fn is_plain(topic: &str) -> bool {
    ![
        GROUP_METADATA_TOPIC,
        TRANSACTION_STATE_TOPIC,
        SHARE_STATE_TOPIC,
        DEAD_LETTERS,
        LEDGER,
        MIRRORED,
    ]
    .contains(&topic)
}

/// Returns true if the run compacts this topic. A run with compaction compacts the first plain topic, the topics of the
/// group and transaction coordinators, and the ledger, unless they are tiered.
#[must_use]
pub fn is_compacted(plan: &Plan, topic: &str) -> bool {
    plan.compaction.is_some()
        && ["topic-0", GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC, LEDGER].contains(&topic)
        && plan
            .tiering
            .is_none_or(|tiering| tiering.kind(topic) != TopicKind::Tiered)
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
        let was = value_of(before, resource);
        let is = value_of(after, resource);
        was.is_some() && is.is_some() && was != is
    })
}

/// Short enough for several preferred leader elections in a run.
const REBALANCE_INTERVAL: Duration = Duration::from_secs(5);

const COORDINATORS: Settings = Settings {
    groups: groups_core::Settings {
        initial_rebalance_delay: Duration::from_millis(300),
        session_timeout_ms_min: 100,
        session_timeout_ms_max: 60_000,
        members_max: 100,
        offset_metadata_units_max: 4096,
        offsets_retention: Duration::from_secs(7 * 24 * 3600),
        expiry_interval: Duration::from_secs(600),
        consumer: groups_core::ConsumerSettings::DEFAULT,
        share: groups_core::ShareSettings::DEFAULT,
        streams: groups_core::StreamsSettings::DEFAULT,
    },
    share: share_groups_core::Settings::DEFAULT,
    transactions: transactions_core::Settings {
        timeout_ms_max: 60_000,
        abort_interval: Duration::from_millis(300),
        id_expiration_ms: 2_500,
        expiry_interval: Duration::from_secs(1),
        defer_timeout: Duration::from_millis(100),
    },
};

/// Returns the settings of every coordinator.
#[must_use]
pub fn coordinator_settings(plan: &Plan) -> Settings {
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
        consumer.defaults = groups_core::GroupConfig {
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
        settings.groups.share.defaults = groups_core::GroupConfig {
            session_timeout: Duration::from_secs(3),
            heartbeat_interval: HEARTBEAT_INTERVAL,
            assignment_interval: Duration::from_millis(100),
            offloads_assignor: false,
        };
    }
    if let Some(group) = plan.streams_group() {
        let defaults = &mut settings.groups.streams.defaults;
        defaults.timing = groups_core::GroupConfig {
            session_timeout: Duration::from_secs(3),
            heartbeat_interval: HEARTBEAT_INTERVAL,
            assignment_interval: group.assignment_interval,
            offloads_assignor: false,
        };
        defaults.initial_rebalance_delay = group.assignment_interval;
        defaults.standby_replicas = group.standby_replicas;
        defaults.warmup_replicas = group.warmup_replicas;
    }
    settings
}

/// The settings of every controller.
#[must_use]
pub fn controller_settings(plan: &Plan) -> settings::Settings {
    let initial_levels: &[&str] = if plan.upgrades {
        &[MILLRACE_VERSION, TRANSACTION_VERSION]
    } else {
        &[]
    };
    settings::Settings {
        authorizer: None,
        initial_credentials: Vec::new(),
        initial_levels: initial_levels
            .iter()
            .map(|name| ((*name).to_owned(), 0))
            .collect(),
        mutation_window: Duration::from_secs(11),
        cluster_id: CLUSTER.to_owned(),
        session_timeout: plan.session_timeout,
        unclean_election_wait: Duration::from_secs(30),
        restart_lease_timeout: Duration::from_secs(8),
        restart_isr_margin: 0,
        diskless_balance_delay: Duration::from_millis(300),
        disconnect_grace: Duration::from_millis(1000),
        closed_port_grace: Duration::from_millis(if plan.has_fast_fencing { 0 } else { 1000 }),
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
        node: Arc::new(controller_config(plan)),
    }
}

fn controller_config(plan: &Plan) -> NodeConfig {
    let keys = plan.balancer.map(BalancerPlan::keys).unwrap_or_default();
    NodeConfig::resolve(Some(CONTROLLER_FILE), &[], &keys).expect("a run's controller config must be valid")
}

const CONTROLLER_FILE: &str = "
process.roles=controller
node.id=1
log.dirs=/data
listeners=CONTROLLER://controller:9093
controller.listener.names=CONTROLLER
controller.quorum.voters=1@controller:9093
";

/// Returns the timeouts of a broker's session.
#[must_use]
pub fn lifecycle_config(plan: &Plan) -> LifecycleConfig {
    LifecycleConfig {
        heartbeat_interval: plan.heartbeat_interval,
        session_timeout: plan.session_timeout,
        registration_timeout: Duration::from_secs(60),
        directory_failure_timeout: Duration::from_secs(30),
        restart_lease_wait: Duration::from_secs(if plan.leases { 5 } else { 0 }),
    }
}

/// Returns the address of a broker.
#[must_use]
pub fn endpoint(broker: BrokerId) -> Endpoint {
    Endpoint {
        listener: LISTENER.to_owned(),
        host: "sim".to_owned(),
        port: u16::try_from(9092 + broker.0).expect("few brokers"),
        security: SecurityProtocol::Plaintext,
    }
}

/// Returns the config file of a broker.
#[must_use]
pub fn node_config(plan: &Plan, broker: BrokerId) -> NodeConfig {
    let millis = |duration: Duration| duration.as_millis().to_string();
    let log_dirs: Vec<String> = (0..plan.directories)
        .map(|index| format!("/{index}/data"))
        .collect();
    let mut keys = vec![
        ("node.id", broker.to_string()),
        ("log.dirs", log_dirs.join(",")),
        ("broker.heartbeat.interval.ms", millis(plan.heartbeat_interval)),
        ("broker.session.timeout.ms", millis(plan.session_timeout)),
        ("broker.session.witnesses.enable", plan.witnesses.to_string()),
        ("replica.lag.time.max.ms", millis(plan.lag_max)),
        ("replica.fetch.wait.max.ms", FETCH_WAIT_MS.to_string()),
        ("replica.fetch.max.bytes", PARTITION_BYTES_MAX.to_string()),
        (
            "replica.high.watermark.checkpoint.interval.ms",
            millis(plan.checkpoint_interval),
        ),
    ];
    if plan.flush_every_batch {
        keys.push(("log.flush.interval.messages", "1".to_owned()));
    }
    if let Some(rack) = plan.balancer.and_then(|balancer| balancer.rack(broker)) {
        keys.push(("broker.rack", rack));
    }
    if let Some((_, rack)) = plan.racks.iter().find(|(id, _)| *id == broker.0) {
        keys.push(("broker.rack", rack.clone()));
    }
    if plan.has_damage() {
        keys.push(("log.scrub.interval.ms", millis(plan.scrub_interval())));
    }
    // Without a reserve, appends meet the disk's own errors, as they do when another program fills it.
    let reserved_bytes = if plan.seed.is_multiple_of(4) { "512" } else { "0" };
    keys.push(("log.dir.reserved.bytes", reserved_bytes.to_owned()));
    if plan.has_lazy_logs {
        keys.push(("log.lazy.creation.threshold", "0".to_owned()));
    }
    let check_intervals = [
        plan.tiering.map(|tiering| tiering.check_interval),
        plan.retention.map(|retention| retention.check_interval),
        plan.deletions.map(|deletions| deletions.check_interval),
    ];
    if let Some(interval) = check_intervals.into_iter().flatten().next() {
        keys.push(("log.retention.check.interval.ms", millis(interval)));
    }
    if let Some(tiering) = plan.tiering {
        keys.push((
            "follower.fetch.last.tiered.offset.enable",
            tiering.follows_from_remote_end.to_string(),
        ));
    }
    if let Some(groups) = &plan.groups {
        keys.push(("offsets.commit.timeout.ms", millis(groups.commit_timeout)));
        keys.push((
            "share.coordinator.write.timeout.ms",
            millis(groups.commit_timeout),
        ));
    }
    let keys: Vec<_> = keys
        .into_iter()
        .map(|(key, value)| (key.to_owned(), value))
        .collect();
    NodeConfig::resolve(Some(BROKER_FILE), &[], &keys).expect("a run's broker config must be valid")
}

/// The keys that are the same in every run. Records are as old as the run, whatever the clock of a broker shows.
const BROKER_FILE: &str = "
process.roles=broker
listeners=PLAINTEXT://sim:9092
controller.quorum.bootstrap.servers=controller:9093
log.index.interval.bytes=256
log.retention.ms=-1
log.message.timestamp.after.max.ms=9223372036854775807
log.scrub.io.max.bytes.per.second=10000000
log.segment.delete.delay.ms=0
log.cleaner.dedupe.buffer.size=100000
log.cleaner.io.buffer.size=8192
offsets.load.buffer.size=4096
";

/// Returns the name and partition count of every topic of a plan, plain topics first. Topics are identified by their
/// index here.
#[must_use]
pub fn topics(plan: &Plan) -> Vec<(String, usize)> {
    let plain = plan
        .topics
        .iter()
        .enumerate()
        .map(|(index, count)| (format!("topic-{index}"), *count));
    let mut others = Vec::from_iter(
        plan.groups
            .as_ref()
            .map(|groups| (GROUP_METADATA_TOPIC, groups.partitions)),
    );
    if let Some(transactions) = &plan.transactions {
        others.extend([(TRANSACTION_STATE_TOPIC, transactions.partitions), (LEDGER, 3)]);
    }
    if let Some(group) = plan.share_group() {
        others.push((SHARE_STATE_TOPIC, group.state_partitions));
        if group.has_dead_letter_topic {
            others.push((DEAD_LETTERS, 1));
        }
    }
    plain
        .chain(others.into_iter().map(|(name, count)| (name.to_owned(), count)))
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
    let mut configs = vec![(MIN_ISR.to_owned(), plan.min_isr.to_string())];
    if plan.unclean {
        configs.push(("unclean.leader.election.enable".to_owned(), true.to_string()));
    }
    if name == DEAD_LETTERS {
        configs.push(("errors.deadletterqueue.group.enable".to_owned(), true.to_string()));
    }
    if let Some(tiering) = plan.tiering {
        configs.extend(tiering.topic_configs(index, name, TieringMode::Enabled));
    }
    configs
        .into_iter()
        .map(|(key, value)| (key, Some(value)))
        .collect()
}
