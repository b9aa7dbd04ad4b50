//! The configuration of the group coordinator, and the values that a group or a running broker may override.

use std::str::FromStr;
use std::time::Duration;

use config::{GroupKey, group_keys};
use ids::BrokerId;
use metadata::image::Image;
use metadata::record::ConfigResource;

use super::assignor::Assignor;
use super::types::GroupId;

/// The configuration of the group coordinator.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(alias = "GroupCoordinatorConfig")]
pub struct Settings {
    /// `group.initial.rebalance.delay.ms`
    pub initial_rebalance_delay: Duration,
    /// `group.min.session.timeout.ms`
    pub session_timeout_ms_min: i32,
    /// `group.max.session.timeout.ms`
    pub session_timeout_ms_max: i32,
    /// `group.max.size`
    pub members_max: usize,
    /// `offset.metadata.max.bytes`, which counts UTF-16 units (G-47).
    pub offset_metadata_units_max: usize,
    /// `offsets.retention.minutes`
    pub offsets_retention: Duration,
    /// `offsets.retention.check.interval.ms`; greater than zero.
    pub expiry_interval: Duration,
    pub consumer: ConsumerSettings,
    pub share: ShareSettings,
    pub streams: StreamsSettings,
}

impl Settings {
    /// Returns the configuration of a consumer group.
    pub(super) fn consumer_group_config(&self, image: &Image, group: &GroupId) -> GroupConfig {
        self.consumer
            .defaults
            .with(&self.overrides(image, group), &CONSUMER_KEYS)
    }

    /// Returns the configuration of a share group.
    pub(super) fn share_group_config(&self, image: &Image, group: &GroupId) -> GroupConfig {
        self.share
            .defaults
            .with(&self.overrides(image, group), &SHARE_KEYS)
    }

    /// Returns the configuration of a streams group.
    pub(super) fn streams_group_config(&self, image: &Image, group: &GroupId) -> StreamsConfig {
        self.streams.defaults.with(&self.overrides(image, group))
    }

    fn overrides<'a>(&self, image: &'a Image, group: &GroupId) -> Overrides<'a> {
        Overrides {
            image,
            broker: self.consumer.broker,
            group: ConfigResource::Group(group.as_str().to_owned()),
        }
    }
}

/// The broker's static configuration for the members of share groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShareSettings {
    pub defaults: GroupConfig,
    /// `group.share.max.size`
    pub members_max: usize,
}

impl ShareSettings {
    /// Kafka's defaults.
    pub const DEFAULT: Self = Self {
        defaults: ConsumerSettings::DEFAULT.defaults,
        members_max: 200,
    };
}

/// The broker's static configuration for consumer groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConsumerSettings {
    /// The broker whose dynamic configuration overrides `defaults`.
    pub broker: BrokerId,
    pub defaults: GroupConfig,
    /// `group.consumer.max.size`
    pub members_max: usize,
    /// The first of `group.consumer.assignors`.
    pub default_assignor: Assignor,
    /// The second of `group.consumer.assignors`.
    pub other_assignor: Option<Assignor>,
    /// True if `group.consumer.migration.policy` lets a classic group with members become a consumer group.
    pub allows_upgrade: bool,
    /// True if the policy lets a consumer group with only classic members become a classic group.
    pub allows_downgrade: bool,
    /// `group.consumer.regex.refresh.interval.ms`
    pub regex_refresh_interval: Duration,
    /// `offsets.commit.timeout.ms`: the longest time that a request waits for the group's records.
    pub commit_timeout: Duration,
    /// The number of members and partitions from which an assignment is computed off the coordinator's lane.
    pub offload_size_min: usize,
}

impl ConsumerSettings {
    /// Kafka's defaults.
    pub const DEFAULT: Self = Self {
        broker: BrokerId(0),
        defaults: GroupConfig {
            session_timeout: Duration::from_secs(45),
            heartbeat_interval: Duration::from_secs(5),
            assignment_interval: Duration::from_secs(1),
            offloads_assignor: true,
        },
        members_max: i32::MAX as usize,
        default_assignor: Assignor::Uniform,
        other_assignor: Some(Assignor::Range),
        allows_upgrade: true,
        allows_downgrade: true,
        regex_refresh_interval: Duration::from_mins(10),
        commit_timeout: Duration::from_secs(5),
        // Below this size, the assignment takes less time than the extra heartbeat that an offloaded one needs.
        offload_size_min: 1_000,
    };

    /// Returns the enabled assignor with this name.
    pub(super) fn assignor(&self, name: &str) -> Option<Assignor> {
        let mut enabled = [self.default_assignor].into_iter().chain(self.other_assignor);
        enabled.find(|assignor| assignor.name() == name)
    }
}

/// The configuration of one consumer group (G-37). A share group has the same keys with the prefix `share`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GroupConfig {
    /// `consumer.session.timeout.ms`
    pub session_timeout: Duration,
    /// `consumer.heartbeat.interval.ms`
    pub heartbeat_interval: Duration,
    /// `consumer.assignment.interval.ms`
    pub assignment_interval: Duration,
    /// `consumer.assignor.offload.enable`
    pub offloads_assignor: bool,
}

/// The keys of a [`GroupConfig`] for one type of group.
struct GroupKeys {
    session_timeout: GroupKey<i64>,
    heartbeat_interval: GroupKey<i64>,
    assignment_interval: GroupKey<i64>,
    offloads_assignor: GroupKey<bool>,
}

const CONSUMER_KEYS: GroupKeys = GroupKeys {
    session_timeout: group_keys::CONSUMER_SESSION_TIMEOUT_MS,
    heartbeat_interval: group_keys::CONSUMER_HEARTBEAT_INTERVAL_MS,
    assignment_interval: group_keys::CONSUMER_ASSIGNMENT_INTERVAL_MS,
    offloads_assignor: group_keys::CONSUMER_ASSIGNOR_OFFLOAD_ENABLE,
};
const SHARE_KEYS: GroupKeys = GroupKeys {
    session_timeout: group_keys::SHARE_SESSION_TIMEOUT_MS,
    heartbeat_interval: group_keys::SHARE_HEARTBEAT_INTERVAL_MS,
    assignment_interval: group_keys::SHARE_ASSIGNMENT_INTERVAL_MS,
    offloads_assignor: group_keys::SHARE_ASSIGNOR_OFFLOAD_ENABLE,
};
const STREAMS_KEYS: GroupKeys = GroupKeys {
    session_timeout: group_keys::STREAMS_SESSION_TIMEOUT_MS,
    heartbeat_interval: group_keys::STREAMS_HEARTBEAT_INTERVAL_MS,
    assignment_interval: group_keys::STREAMS_ASSIGNMENT_INTERVAL_MS,
    offloads_assignor: group_keys::STREAMS_ASSIGNOR_OFFLOAD_ENABLE,
};

impl GroupConfig {
    fn with(self, overrides: &Overrides<'_>, keys: &GroupKeys) -> Self {
        Self {
            session_timeout: overrides.millis(keys.session_timeout, self.session_timeout),
            heartbeat_interval: overrides.millis(keys.heartbeat_interval, self.heartbeat_interval),
            assignment_interval: overrides.millis(keys.assignment_interval, self.assignment_interval),
            offloads_assignor: overrides.flag(keys.offloads_assignor, self.offloads_assignor),
        }
    }
}

/// The broker's static configuration for streams groups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StreamsSettings {
    pub defaults: StreamsConfig,
    /// `group.streams.max.size`
    pub members_max: usize,
}

impl StreamsSettings {
    /// Kafka's defaults.
    pub const DEFAULT: Self = Self {
        defaults: StreamsConfig {
            timing: ConsumerSettings::DEFAULT.defaults,
            initial_rebalance_delay: Duration::from_secs(3),
            standby_replicas: 0,
            warmup_replicas: 2,
            acceptable_recovery_lag: 10_000,
            task_offset_interval: Duration::from_mins(1),
            rack_aware_tags: Vec::new(),
        },
        members_max: i32::MAX as usize,
    };
}

/// The configuration of one streams group (Z-3).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StreamsConfig {
    /// The keys that consumer groups have too, with the prefix `streams`.
    pub timing: GroupConfig,
    /// `streams.initial.rebalance.delay.ms`
    pub initial_rebalance_delay: Duration,
    /// `streams.num.standby.replicas`
    pub standby_replicas: usize,
    /// `streams.num.warmup.replicas`
    pub warmup_replicas: usize,
    /// `streams.acceptable.recovery.lag`
    pub acceptable_recovery_lag: i64,
    /// `streams.task.offset.interval.ms`
    pub task_offset_interval: Duration,
    /// `streams.rack.aware.assignment.tags`
    pub rack_aware_tags: Vec<String>,
}

impl StreamsConfig {
    fn with(&self, overrides: &Overrides<'_>) -> Self {
        let split = |text: &str| {
            text.split(',')
                .map(str::trim)
                .filter(|tag| !tag.is_empty())
                .map(str::to_owned)
                .collect()
        };
        Self {
            timing: self.timing.with(overrides, &STREAMS_KEYS),
            initial_rebalance_delay: overrides.millis(
                group_keys::STREAMS_INITIAL_REBALANCE_DELAY_MS,
                self.initial_rebalance_delay,
            ),
            standby_replicas: overrides
                .number(group_keys::STREAMS_NUM_STANDBY_REPLICAS, self.standby_replicas),
            warmup_replicas: overrides.number(group_keys::STREAMS_NUM_WARMUP_REPLICAS, self.warmup_replicas),
            acceptable_recovery_lag: overrides.number(
                group_keys::STREAMS_ACCEPTABLE_RECOVERY_LAG,
                self.acceptable_recovery_lag,
            ),
            task_offset_interval: overrides.millis(
                group_keys::STREAMS_TASK_OFFSET_INTERVAL_MS,
                self.task_offset_interval,
            ),
            rack_aware_tags: (overrides.text(group_keys::STREAMS_RACK_AWARE_ASSIGNMENT_TAGS.name))
                .map_or_else(|| self.rack_aware_tags.clone(), split),
        }
    }
}

/// The dynamic configuration of a group: its own, then the broker's, then the cluster default.
struct Overrides<'a> {
    image: &'a Image,
    broker: BrokerId,
    group: ConfigResource,
}

impl Overrides<'_> {
    fn text(&self, key: &str) -> Option<&str> {
        let broker_key = format!("group.{key}");
        let of_brokers = |resource| self.image.config(&resource, &broker_key);
        let own = self.image.config(&self.group, key);
        own.or_else(|| of_brokers(ConfigResource::Broker(self.broker)))
            .or_else(|| of_brokers(ConfigResource::ClusterDefault))
            .map(str::trim)
    }

    fn flag(&self, key: GroupKey<bool>, default: bool) -> bool {
        self.text(key.name)
            .map_or(default, |text| text.eq_ignore_ascii_case("true"))
    }

    fn number<T: FromStr>(&self, key: GroupKey<i64>, default: T) -> T {
        let number = self.text(key.name).and_then(|text| text.parse().ok());
        number.unwrap_or(default)
    }

    fn millis(&self, key: GroupKey<i64>, default: Duration) -> Duration {
        let millis = self.text(key.name).and_then(|text| text.parse().ok());
        millis.map_or(default, Duration::from_millis)
    }
}
