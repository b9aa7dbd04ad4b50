//! The configuration of the group coordinator, and the values that a group or a running broker may override.

use std::time::Duration;

use ids::BrokerId;
use metadata::image::Image;
use metadata::record::ConfigResource;

use super::assignor::Assignor;
use super::types::GroupId;

/// The configuration of the group coordinator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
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
}

impl Settings {
    /// Returns the configuration of a consumer group.
    pub(super) fn consumer_group_config(&self, image: &Image, group: &GroupId) -> GroupConfig {
        (self.consumer.defaults).resolve(image, self.consumer.broker, "consumer", group)
    }

    /// Returns the configuration of a share group.
    pub(super) fn share_group_config(&self, image: &Image, group: &GroupId) -> GroupConfig {
        (self.share.defaults).resolve(image, self.consumer.broker, "share", group)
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
    /// Takes each value from the group, the broker's dynamic configuration, the cluster default or these defaults.
    fn resolve(self, image: &Image, broker: BrokerId, protocol: &str, group: &GroupId) -> Self {
        let resource = ConfigResource::Group(group.as_str().to_owned());
        let value = |key: &str| {
            let broker_key = format!("group.{protocol}.{key}");
            image
                .config(&resource, broker_key.trim_start_matches("group."))
                .or_else(|| image.config(&ConfigResource::Broker(broker), &broker_key))
                .or_else(|| image.config(&ConfigResource::ClusterDefault, &broker_key))
                .map(str::trim)
        };
        let millis = |key, default| {
            value(key)
                .and_then(|text| text.parse().ok())
                .map_or(default, Duration::from_millis)
        };
        Self {
            session_timeout: millis("session.timeout.ms", self.session_timeout),
            heartbeat_interval: millis("heartbeat.interval.ms", self.heartbeat_interval),
            assignment_interval: millis("assignment.interval.ms", self.assignment_interval),
            offloads_assignor: value("assignor.offload.enable")
                .map_or(self.offloads_assignor, |text| text.eq_ignore_ascii_case("true")),
        }
    }
}
