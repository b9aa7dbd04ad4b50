//! The configuration of the group coordinator, and the values that a group or a running broker may override.

use std::str::FromStr;
use std::time::Duration;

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
            .with(&self.overrides(image, "consumer", group))
    }

    /// Returns the configuration of a share group.
    pub(super) fn share_group_config(&self, image: &Image, group: &GroupId) -> GroupConfig {
        self.share.defaults.with(&self.overrides(image, "share", group))
    }

    /// Returns the configuration of a streams group.
    pub(super) fn streams_group_config(&self, image: &Image, group: &GroupId) -> StreamsConfig {
        self.streams
            .defaults
            .with(&self.overrides(image, "streams", group))
    }

    fn overrides<'a>(&self, image: &'a Image, protocol: &'a str, group: &GroupId) -> Overrides<'a> {
        Overrides {
            image,
            broker: self.consumer.broker,
            protocol,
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

impl GroupConfig {
    fn with(self, overrides: &Overrides<'_>) -> Self {
        Self {
            session_timeout: overrides.millis("session.timeout.ms", self.session_timeout),
            heartbeat_interval: overrides.millis("heartbeat.interval.ms", self.heartbeat_interval),
            assignment_interval: overrides.millis("assignment.interval.ms", self.assignment_interval),
            offloads_assignor: (overrides.text("assignor.offload.enable"))
                .map_or(self.offloads_assignor, |text| text.eq_ignore_ascii_case("true")),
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
            timing: self.timing.with(overrides),
            initial_rebalance_delay: overrides
                .millis("initial.rebalance.delay.ms", self.initial_rebalance_delay),
            standby_replicas: overrides
                .number("num.standby.replicas")
                .unwrap_or(self.standby_replicas),
            warmup_replicas: overrides
                .number("num.warmup.replicas")
                .unwrap_or(self.warmup_replicas),
            acceptable_recovery_lag: overrides
                .number("acceptable.recovery.lag")
                .unwrap_or(self.acceptable_recovery_lag),
            task_offset_interval: overrides.millis("task.offset.interval.ms", self.task_offset_interval),
            rack_aware_tags: (overrides.text("rack.aware.assignment.tags"))
                .map_or_else(|| self.rack_aware_tags.clone(), split),
        }
    }
}

/// The dynamic configuration of a group: its own, then the broker's, then the cluster default.
struct Overrides<'a> {
    image: &'a Image,
    broker: BrokerId,
    protocol: &'a str,
    group: ConfigResource,
}

impl Overrides<'_> {
    fn text(&self, key: &str) -> Option<&str> {
        let broker_key = format!("group.{}.{key}", self.protocol);
        (self
            .image
            .config(&self.group, broker_key.trim_start_matches("group.")))
        .or_else(|| {
            self.image
                .config(&ConfigResource::Broker(self.broker), &broker_key)
        })
        .or_else(|| self.image.config(&ConfigResource::ClusterDefault, &broker_key))
        .map(str::trim)
    }

    fn number<T: FromStr>(&self, key: &str) -> Option<T> {
        self.text(key)?.parse().ok()
    }

    fn millis(&self, key: &str, default: Duration) -> Duration {
        self.number(key).map_or(default, Duration::from_millis)
    }
}
