//! The settings of a tiered topic, and the rules between its retention and copy keys.

use std::time::Duration;

use crate::describe::ConfigLayers;
use crate::error::ConfigError;
use crate::node::NodeConfig;
use crate::topic_keys::{self, DISKLESS_ENABLE, REMOTE_LOG_COPY_DISABLE, REMOTE_STORAGE_ENABLE};

/// A diskless partition keeps flushed segments on disk for at most this long, which limits their number.
const DISKLESS_LOCAL_RETENTION: Duration = Duration::from_secs(15 * 60);

/// The value of `local.retention.*` that stands for `retention.*`.
const SAME_AS_TOTAL: i64 = -2;
/// The value of `remote.copy.lag.*` that stands for `local.retention.*`.
const SAME_AS_LOCAL: i64 = -1;

/// The effective settings of a topic with `remote.storage.enable`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[doc(alias = "RemoteLogConfig")]
pub struct TieringSettings {
    /// `local.retention.ms`, else `retention.ms`. `None` means forever.
    pub local_retention: Option<Duration>,
    /// `local.retention.bytes`, else `retention.bytes`. `None` means no limit.
    pub local_retention_bytes: Option<u64>,
    /// `remote.log.copy.disable`.
    pub is_copy_disabled: bool,
    pub copy_lag: CopyLag,
}

/// The delay before a closed segment is copied. The segment is due when it reaches either limit. A limit of `None` is
/// never reached. The default is no delay.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CopyLag {
    /// `remote.copy.lag.ms`, else the local retention time.
    pub age_ms: Option<u64>,
    /// `remote.copy.lag.bytes`, else the local retention size.
    pub bytes: Option<u64>,
}

impl Default for CopyLag {
    fn default() -> Self {
        Self {
            age_ms: Some(0),
            bytes: None,
        }
    }
}

impl CopyLag {
    /// Returns true if a segment may be copied. `segment_age_ms` is the time since its largest timestamp, and
    /// `newer_local_bytes` is the size of the local log after it.
    pub fn is_due(&self, segment_age_ms: i64, newer_local_bytes: u64) -> bool {
        // As in Kafka, a timestamp in the future is due at once: it would otherwise hold back all later segments.
        let age_ms = u64::try_from(segment_age_ms).unwrap_or(u64::MAX);
        self.age_ms.is_some_and(|lag| lag <= age_ms) || self.bytes.is_some_and(|lag| lag <= newer_local_bytes)
    }
}

impl TieringSettings {
    pub(crate) fn effective(layers: &ConfigLayers<'_>) -> Option<Self> {
        if layers.get(DISKLESS_ENABLE) {
            return Some(Self {
                local_retention: Some(DISKLESS_LOCAL_RETENTION),
                local_retention_bytes: None,
                is_copy_disabled: false,
                copy_lag: CopyLag::default(),
            });
        }
        layers.get(REMOTE_STORAGE_ENABLE).then(|| {
            let [size, time] = Limits::read(layers);
            let unless_max = |limit: &u64| *limit != i64::MAX.unsigned_abs();
            Self {
                local_retention: time.local_limit().filter(unless_max).map(Duration::from_millis),
                local_retention_bytes: size.local_limit().filter(unless_max),
                is_copy_disabled: layers.get(REMOTE_LOG_COPY_DISABLE),
                copy_lag: CopyLag {
                    age_ms: time.lag_limit(),
                    bytes: size.lag_limit(),
                },
            }
        })
    }
}

/// Validates a change to a broker's dynamic defaults for retention and copy lag. Limits that do not change are not
/// checked, so that an existing conflict cannot block an unrelated change.
///
/// # Errors
/// The local retention would exceed the total retention, or the copy lag would exceed the local retention.
pub fn validate_tiering_defaults(
    before: &ConfigLayers<'_>,
    after: &ConfigLayers<'_>,
) -> Result<(), ConfigError> {
    let before = Limits::read(before);
    let after = Limits::read(after);
    for limits in after.iter().filter(|limits| !before.contains(limits)) {
        limits.check_local_retention("log.")?;
        limits.check_copy_lag("log.")?;
    }
    Ok(())
}

/// Checks the keys of a tiered topic against each other. As in Kafka, other topics may have any combination.
pub(crate) fn check_tiered_topic(layers: &ConfigLayers<'_>) -> Result<(), ConfigError> {
    if !layers.get(REMOTE_STORAGE_ENABLE) {
        return Ok(());
    }
    if layers.get(DISKLESS_ENABLE) {
        let next_step = "a diskless topic is already in the object store; remove this key";
        return Err(REMOTE_STORAGE_ENABLE.conflict("true", next_step));
    }
    if layers.cleanup().compact {
        let next_step =
            "a compacted topic cannot be tiered; set cleanup.policy=delete, or leave tiered storage off";
        return Err(REMOTE_STORAGE_ENABLE.conflict("true", next_step));
    }
    for limits in Limits::read(layers) {
        limits.check_local_retention("")?;
        limits.check_copy_lag("")?;
        if layers.get(REMOTE_LOG_COPY_DISABLE) {
            limits.check_without_copying()?;
        }
    }
    Ok(())
}

/// Checks `log.local.retention.*` against `log.retention.*`. Kafka checks only this at startup.
pub(crate) fn check_local_retention_defaults(node: &NodeConfig) -> Result<(), ConfigError> {
    let layers = &ConfigLayers {
        topic: &(),
        node_dynamic: &(),
        cluster: &(),
        node,
    };
    let limits = Limits::read(layers);
    limits
        .iter()
        .try_for_each(|limits| limits.check_local_retention("log."))
}

/// The configured values of `retention.*`, `local.retention.*` and `remote.copy.lag.*` in one unit.
#[derive(PartialEq)]
struct Limits {
    /// The last part of the three keys.
    unit: &'static str,
    total: i64,
    local: i64,
    lag: i64,
}

impl Limits {
    fn read(layers: &ConfigLayers<'_>) -> [Self; 2] {
        let size = Self {
            unit: "bytes",
            total: layers.get(topic_keys::RETENTION_BYTES),
            local: layers.get(topic_keys::LOCAL_RETENTION_BYTES),
            lag: layers.get(topic_keys::REMOTE_COPY_LAG_BYTES),
        };
        let time = Self {
            unit: "ms",
            total: layers.get(topic_keys::RETENTION_MS),
            local: layers.get(topic_keys::LOCAL_RETENTION_MS),
            lag: layers.get(topic_keys::REMOTE_COPY_LAG_MS),
        };
        [size, time]
    }

    fn local_limit(&self) -> Option<u64> {
        match self.local {
            SAME_AS_TOTAL => u64::try_from(self.total).ok(),
            local => u64::try_from(local).ok(),
        }
    }

    fn lag_limit(&self) -> Option<u64> {
        match self.lag {
            SAME_AS_LOCAL => self.local_limit(),
            lag => u64::try_from(lag).ok(),
        }
    }

    /// `prefix` turns the topic keys into the keys that the error names.
    fn check_local_retention(&self, prefix: &str) -> Result<(), ConfigError> {
        let Self {
            unit, total, local, ..
        } = *self;
        if total < 0 || local == SAME_AS_TOTAL || (0..=total).contains(&local) {
            return Ok(());
        }
        Err(ConfigError::conflict(
            &format!("{prefix}local.retention.{unit}"),
            &local.to_string(),
            format!("must be from 0 to {prefix}retention.{unit}, which is {total}, or -2 to use that value"),
        ))
    }

    fn check_copy_lag(&self, prefix: &str) -> Result<(), ConfigError> {
        let unit = self.unit;
        match self.local_limit().zip(self.lag_limit()) {
            Some((local, lag)) if local < lag => Err(ConfigError::conflict(
                &format!("{prefix}remote.copy.lag.{unit}"),
                &lag.to_string(),
                format!(
                    "must be from 0 to the effective {prefix}local.retention.{unit}, which is {local}, or -1 to use that value"
                ),
            )),
            _ => Ok(()),
        }
    }

    /// Segments that are not copied stay on disk for the total retention, so a lower local limit would mislead.
    fn check_without_copying(&self) -> Result<(), ConfigError> {
        let Self {
            unit, total, local, ..
        } = *self;
        if local == SAME_AS_TOTAL || local == total {
            return Ok(());
        }
        Err(ConfigError::conflict(
            &format!("local.retention.{unit}"),
            &local.to_string(),
            format!(
                "must be -2 or equal to retention.{unit}, which is {total}, while {REMOTE_LOG_COPY_DISABLE} is true"
            ),
        ))
    }
}
