//! The dynamic broker keys of tiered storage, and its two quotas.

use std::time::Duration;

use broker_core::quota::{QuotaBucket, QuotaRate, QuotaWindows};
use config::{ConfigLayer, NodeConfig, NodeKey, broker_value, keys};
use ids::Moment;
use parking_lot::Mutex;
use remote_log::RequestKind;

/// The current values of the dynamic keys.
#[derive(Clone, Copy, Debug, Default)]
pub struct DynamicSettings {
    /// `remote.fetch.max.wait.ms`.
    pub fetch_wait: Duration,
    /// `remote.list.offsets.request.timeout.ms`.
    pub list_offsets_timeout: Duration,
    /// `follower.fetch.last.tiered.offset.enable`.
    pub starts_at_remote_end: bool,
    /// The concurrent requests of each [`RequestKind`].
    pool_sizes: [u64; 3],
}

/// Enough for the reads of takeovers and preparations beside the uploads, all of which limit themselves.
const WAL_REQUESTS_MAX: usize = 160;

/// The limits of this broker.
pub struct Limits {
    settings: Mutex<DynamicSettings>,
    pub copy_quota: ByteQuota,
    pub fetch_quota: ByteQuota,
}

impl Limits {
    pub(super) fn new(config: &NodeConfig, now: Moment) -> Self {
        let limits = Self {
            settings: Mutex::default(),
            copy_quota: ByteQuota::new(
                config.get(keys::REMOTE_LOG_MANAGER_COPY_QUOTA_WINDOW_NUM),
                config.get(keys::REMOTE_LOG_MANAGER_COPY_QUOTA_WINDOW_SIZE_SECONDS),
                now,
            ),
            fetch_quota: ByteQuota::new(
                config.get(keys::REMOTE_LOG_MANAGER_FETCH_QUOTA_WINDOW_NUM),
                config.get(keys::REMOTE_LOG_MANAGER_FETCH_QUOTA_WINDOW_SIZE_SECONDS),
                now,
            ),
        };
        limits.configure(config, &(), &(), now);
        limits
    }

    /// Applies this broker's overrides and the cluster's defaults.
    pub fn configure(
        &self,
        config: &NodeConfig,
        broker: &dyn ConfigLayer,
        cluster: &dyn ConfigLayer,
        now: Moment,
    ) {
        let is_enabled = |key: NodeKey<bool>| broker_value(key, config, broker, cluster);
        let number = |key: NodeKey<i64>| broker_value(key, config, broker, cluster).unsigned_abs();
        *self.settings.lock() = DynamicSettings {
            fetch_wait: Duration::from_millis(number(keys::REMOTE_FETCH_MAX_WAIT_MS)),
            list_offsets_timeout: Duration::from_millis(number(keys::REMOTE_LIST_OFFSETS_REQUEST_TIMEOUT_MS)),
            starts_at_remote_end: is_enabled(keys::FOLLOWER_FETCH_LAST_TIERED_OFFSET_ENABLE),
            pool_sizes: [
                keys::REMOTE_LOG_READER_THREADS,
                keys::REMOTE_LOG_MANAGER_COPIER_THREAD_POOL_SIZE,
                keys::REMOTE_LOG_MANAGER_EXPIRATION_THREAD_POOL_SIZE,
            ]
            .map(number),
        };
        self.copy_quota
            .set_rate(number(keys::REMOTE_LOG_MANAGER_COPY_MAX_BYTES_PER_SECOND), now);
        self.fetch_quota
            .set_rate(number(keys::REMOTE_LOG_MANAGER_FETCH_MAX_BYTES_PER_SECOND), now);
    }

    /// Returns the values as of the latest metadata.
    pub fn current(&self) -> DynamicSettings {
        *self.settings.lock()
    }

    pub(super) fn pool_size(&self, kind: RequestKind) -> usize {
        match kind {
            RequestKind::Wal => WAL_REQUESTS_MAX,
            _ => self.current().pool_sizes[kind as usize] as usize,
        }
    }
}

/// A limit on the bytes per second of all partitions together.
#[doc(alias = "RLMQuotaManager")]
pub struct ByteQuota(Mutex<(QuotaBucket, QuotaRate)>);

impl ByteQuota {
    fn new(window_count: i64, window_seconds: i64, now: Moment) -> Self {
        let windows = QuotaWindows {
            count: window_count as u32,
            size: Duration::from_secs(window_seconds.unsigned_abs()),
        };
        Self(Mutex::new((
            QuotaBucket::new(windows, now),
            QuotaRate::from_millionths(u64::MAX),
        )))
    }

    fn set_rate(&self, bytes_per_second: u64, now: Moment) {
        let (bucket, rate) = &mut *self.0.lock();
        *rate = QuotaRate::from_millionths(bytes_per_second.saturating_mul(1_000_000));
        bucket.set_rate(*rate, now);
    }

    /// Returns the time until more bytes are allowed.
    pub fn throttle_time(&self, now: Moment) -> Duration {
        self.0.lock().0.throttle_time(now)
    }

    /// Records usage. Concurrent users may all have found the quota free, so the debt has no cap.
    pub fn record(&self, bytes: u64, now: Moment) {
        let (bucket, rate) = &mut *self.0.lock();
        bucket.record(bytes, *rate, u32::MAX, now);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the throttle time after an idle broker uses 100 bytes of a quota of 1 byte per second.
    fn throttle_seconds(name: &str, count: &str, size_seconds: &str) -> u64 {
        let keys = [("num", count), ("size.seconds", size_seconds)].map(|(key, value)| {
            (
                format!("remote.log.manager.{name}.quota.window.{key}"),
                value.to_owned(),
            )
        });
        let config = NodeConfig::resolve(Some("process.roles=broker\nnode.id=1"), &[], &keys).unwrap();
        let limits = Limits::new(&config, Moment::START);
        let quota = match name {
            "copy" => limits.copy_quota,
            _ => limits.fetch_quota,
        };
        let later = Moment::from_start(Duration::from_secs(1000));
        quota.set_rate(1, later);
        quota.record(100, later);
        quota.throttle_time(later).as_secs()
    }

    #[test]
    fn the_quota_windows_decide_the_burst() {
        for name in ["copy", "fetch"] {
            assert_eq!(throttle_seconds(name, "11", "1"), 90);
            assert_eq!(throttle_seconds(name, "21", "1"), 80);
            assert_eq!(throttle_seconds(name, "11", "3"), 70);
        }
    }
}
