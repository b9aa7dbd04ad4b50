//! The configuration with which a partition leader delivers records to one share group.

use std::time::Duration;

use broker_core::fetch::IsolationLevel;
use config::{GroupKey, group_keys, parse_iso_duration, topic_keys};
use groups_core::GroupId;
use metadata::feature::SHARE_VERSION;
use metadata::image::Image;
use metadata::record::ConfigResource;

/// The `share.version` that has dead-letter topics.
const DEAD_LETTER_LEVEL: i16 = 2;

/// The values that a broker sets for all groups, and that a group may override.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DeliverySettings {
    /// `share.record.lock.duration.ms`
    pub lock_duration: Duration,
    /// `share.delivery.count.limit`
    pub delivery_count_limit: i16,
    /// `share.partition.max.record.locks`
    pub in_flight_max: i64,
}

impl DeliverySettings {
    /// Kafka's defaults.
    pub const DEFAULT: Self = Self {
        lock_duration: Duration::from_secs(30),
        delivery_count_limit: 5,
        in_flight_max: 2_000,
    };
}

/// Where a group starts in a partition that it has not read before (H-10).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OffsetReset {
    Latest,
    Earliest,
    /// At the first record that is no older than this.
    ByDuration(Duration),
}

/// Where a group's rejected and undeliverable records go (H-14).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeadLetterConfig {
    /// `errors.deadletterqueue.topic.name`
    pub topic: String,
    /// `errors.deadletterqueue.copy.record.enable`
    pub copies_records: bool,
}

/// The configuration of one share group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShareConfig {
    pub delivery: DeliverySettings,
    /// `share.auto.offset.reset`
    pub offset_reset: OffsetReset,
    /// `share.isolation.level`
    pub isolation: IsolationLevel,
    /// `share.renew.acknowledge.enable`
    pub allows_renew: bool,
    pub dead_letters: Option<DeadLetterConfig>,
}

impl ShareConfig {
    /// Takes each value from the group's configuration, or else from the broker's.
    #[must_use]
    pub fn resolve(image: &Image, defaults: DeliverySettings, group: &GroupId) -> Self {
        let resource = ConfigResource::Group(group.as_str().to_owned());
        let text = |key: GroupKey<Option<String>>| image.config(&resource, key.name).map(str::trim);
        let flag = |key: GroupKey<bool>| key.parse(image.config(&resource, key.name)?);
        let number = |key: GroupKey<i64>| image.config(&resource, key.name)?.trim().parse::<u32>().ok();
        let isolation = text(group_keys::SHARE_ISOLATION_LEVEL).unwrap_or_default();
        let dead_letter_topic = text(group_keys::ERRORS_DEADLETTERQUEUE_TOPIC_NAME)
            .filter(|name| !name.is_empty() && image.feature_level(SHARE_VERSION) >= DEAD_LETTER_LEVEL);
        Self {
            delivery: DeliverySettings {
                lock_duration: number(group_keys::SHARE_RECORD_LOCK_DURATION_MS)
                    .map_or(defaults.lock_duration, |ms| Duration::from_millis(ms.into())),
                delivery_count_limit: number(group_keys::SHARE_DELIVERY_COUNT_LIMIT)
                    .and_then(|limit| limit.try_into().ok())
                    .unwrap_or(defaults.delivery_count_limit),
                in_flight_max: number(group_keys::SHARE_PARTITION_MAX_RECORD_LOCKS)
                    .map_or(defaults.in_flight_max, i64::from),
            },
            offset_reset: text(group_keys::SHARE_AUTO_OFFSET_RESET)
                .map_or(OffsetReset::Latest, parse_offset_reset),
            isolation: if isolation.eq_ignore_ascii_case("read_committed") {
                IsolationLevel::ReadCommitted
            } else {
                IsolationLevel::ReadUncommitted
            },
            allows_renew: flag(group_keys::SHARE_RENEW_ACKNOWLEDGE_ENABLE).unwrap_or(true),
            dead_letters: dead_letter_topic.map(|topic| DeadLetterConfig {
                topic: topic.to_owned(),
                copies_records: flag(group_keys::ERRORS_DEADLETTERQUEUE_COPY_RECORD_ENABLE).unwrap_or(false),
            }),
        }
    }
}

/// The controller has validated the text.
fn parse_offset_reset(text: &str) -> OffsetReset {
    match text.strip_prefix("by_duration:").and_then(parse_iso_duration) {
        Some(age) => OffsetReset::ByDuration(age),
        None if text.eq_ignore_ascii_case("earliest") => OffsetReset::Earliest,
        None => OffsetReset::Latest,
    }
}

/// The topic configuration that lets share groups write their dead letters to a topic.
pub const DEAD_LETTER_TOPIC_KEY: &str = topic_keys::ERRORS_DEADLETTERQUEUE_GROUP_ENABLE.name;

/// Returns true if a topic is configured as a dead-letter topic.
pub fn is_dead_letter_topic(image: &Image, name: &str) -> bool {
    let value = image.config(&ConfigResource::Topic(name.to_owned()), DEAD_LETTER_TOPIC_KEY);
    value.is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
}
