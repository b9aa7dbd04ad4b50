//! Charges one request to its quotas and computes the throttle time for its response.
//!
//! This module must not know an API, or read a metadata image.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use broker_core::quota::{QuotaBucket, QuotaRate};
use ids::Moment;
use parking_lot::Mutex;

use super::QuotaManager;

/// One quota of a client.
pub struct Quota {
    /// Shared by all connections of the charged entity. Each holds one reference.
    pub account: Arc<Mutex<QuotaBucket>>,
    pub limit: QuotaRate,
}

impl Quota {
    /// Charges `amount` and returns the throttle time.
    fn record(&self, amount: u64, now: Moment) -> Duration {
        // One reference belongs to the account map.
        let connections = u32::try_from(Arc::strong_count(&self.account) - 1).unwrap_or(u32::MAX);
        let mut account = self.account.lock();
        account.record(amount, self.limit, connections, now);
        account.throttle_time(now)
    }

    fn throttle_time(&self, now: Moment) -> Duration {
        self.account.lock().throttle_time(now)
    }
}

/// The quotas that apply to one connection.
pub struct ActiveQuotas {
    quotas: Arc<QuotaManager>,
    produce: Option<Quota>,
    fetch: Option<Quota>,
    request: Option<Quota>,
    /// True if the last fetch got an empty throttled response. The next fetch is then served, or other clients of the
    /// same entity could starve this one.
    was_throttled: AtomicBool,
}

impl ActiveQuotas {
    pub(super) fn new(
        quotas: &Arc<QuotaManager>,
        [produced, fetched, worked]: [Option<Quota>; 3],
    ) -> ActiveQuotas {
        ActiveQuotas {
            quotas: Arc::clone(quotas),
            produce: produced,
            fetch: fetched,
            request: worked,
            was_throttled: AtomicBool::new(false),
        }
    }

    /// Returns the time until the client is within its produce and fetch quotas again.
    pub(super) fn byte_rate_throttle(&self) -> Duration {
        let quotas = self.produce.iter().chain(&self.fetch);
        quotas
            .map(|quota| quota.throttle_time(self.quotas.now()))
            .max()
            .unwrap_or_default()
    }
}

/// The quota meter of one request. For most requests it records nothing.
#[derive(Clone, Default)]
pub struct QuotaMeter {
    active: Option<Arc<ActiveQuotas>>,
    /// The end of the produce throttle.
    throttled_until: Moment,
}

impl QuotaMeter {
    pub(super) fn new(active: Option<Arc<ActiveQuotas>>) -> QuotaMeter {
        QuotaMeter {
            active,
            throttled_until: Moment::START,
        }
    }

    /// Charges a Produce request and returns the time for which to stop reading from the client, whose queued requests
    /// would also exceed the quota.
    pub fn record_produce(&mut self, bytes: usize) -> Duration {
        let Some((active, quota)) = self.select(|active| active.produce.as_ref()) else {
            return Duration::ZERO;
        };
        let now = active.quotas.now();
        let throttle = quota.record(bytes as u64, now);
        self.throttled_until = now.after(throttle);
        throttle
    }

    /// Returns the throttle time if this fetch must get an empty response.
    pub fn fetch_throttle(&self) -> Option<Duration> {
        let (active, quota) = self.select(|active| active.fetch.as_ref())?;
        let throttle = quota.throttle_time(active.quotas.now());
        let is_rejected = !throttle.is_zero() && !active.was_throttled.load(Ordering::Relaxed);
        active.was_throttled.store(is_rejected, Ordering::Relaxed);
        is_rejected.then_some(throttle)
    }

    /// Returns the maximum fetch response size: the quota for one window.
    pub fn fetch_bytes_max(&self) -> u64 {
        self.select(|active| active.fetch.as_ref())
            .map_or(u64::MAX, |(active, quota)| {
                quota.limit.amount_in(active.quotas.windows.size)
            })
    }

    /// Charges a fetch response and returns the throttle time.
    pub fn record_fetch(&self, bytes: usize) -> Duration {
        self.select(|active| active.fetch.as_ref())
            .map_or(Duration::ZERO, |(active, quota)| {
                quota.record(bytes as u64, active.quotas.now())
            })
    }

    /// Returns true if the request's thread time is charged to a quota.
    pub fn has_request_quota(&self) -> bool {
        self.select(|active| active.request.as_ref()).is_some()
    }

    /// Charges thread time. The response is already sent, so the throttle applies to the next one.
    pub fn record_request_time(&self, time: Duration) {
        if let Some((active, quota)) = self.select(|active| active.request.as_ref()) {
            let nanos = u64::try_from(time.as_nanos()).unwrap_or(u64::MAX);
            quota.record(nanos, active.quotas.now());
        }
    }

    /// Returns the throttle time, as far as it is known before the response is encoded.
    pub fn throttle_time(&self) -> Duration {
        let Some(active) = &self.active else {
            return Duration::ZERO;
        };
        let now = active.quotas.now();
        let worked = active
            .request
            .as_ref()
            .map_or(Duration::ZERO, |quota| quota.throttle_time(now));
        // As in Kafka, the request quota throttles for at most one window at a time.
        let worked = worked.min(active.quotas.windows.size);
        self.throttled_until.since(now).max(worked)
    }

    fn select<'a>(
        &'a self,
        quota: fn(&'a ActiveQuotas) -> Option<&'a Quota>,
    ) -> Option<(&'a ActiveQuotas, &'a Quota)> {
        let active = self.active.as_deref()?;
        Some((active, quota(active)?))
    }
}
