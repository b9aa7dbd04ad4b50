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

/// The configuration of one consumer group (G-37).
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
    /// Takes each value from the group, the broker's dynamic configuration, the cluster default or the broker's file.
    pub(super) fn resolve(image: &Image, settings: &ConsumerSettings, group: &GroupId) -> Self {
        let resource = ConfigResource::Group(group.as_str().to_owned());
        let value = |broker_key: &str| {
            let group_key = broker_key.trim_start_matches("group.");
            image
                .config(&resource, group_key)
                .or_else(|| image.config(&ConfigResource::Broker(settings.broker), broker_key))
                .or_else(|| image.config(&ConfigResource::ClusterDefault, broker_key))
                .map(str::trim)
        };
        let millis = |key, default| {
            value(key)
                .and_then(|text| text.parse().ok())
                .map_or(default, Duration::from_millis)
        };
        let defaults = settings.defaults;
        Self {
            session_timeout: millis("group.consumer.session.timeout.ms", defaults.session_timeout),
            heartbeat_interval: millis(
                "group.consumer.heartbeat.interval.ms",
                defaults.heartbeat_interval,
            ),
            assignment_interval: millis(
                "group.consumer.assignment.interval.ms",
                defaults.assignment_interval,
            ),
            offloads_assignor: value("group.consumer.assignor.offload.enable")
                .map_or(defaults.offloads_assignor, |text| {
                    text.eq_ignore_ascii_case("true")
                }),
        }
    }
}
