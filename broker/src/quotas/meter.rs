//! What one request is charged, and for how long its client is to wait after the answer.
//!
//! Must not: know an API, or look into an image.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use broker_core::quota::{QuotaBucket, QuotaRate};
use ids::Moment;
use parking_lot::Mutex;

use super::QuotaManager;

/// One quota of a client.
pub struct Quota {
    /// Shared by all connections of whoever pays. Each holds it once.
    pub account: Arc<Mutex<QuotaBucket>>,
    /// How much it is.
    pub limit: QuotaRate,
}

impl Quota {
    /// Takes, and tells until when it is owed.
    fn record(&self, amount: u64, now: Moment) -> Duration {
        // One is held by the list of all accounts.
        let connections = u32::try_from(Arc::strong_count(&self.account) - 1).unwrap_or(u32::MAX);
        let mut account = self.account.lock();
        account.record(amount, self.limit, connections, now);
        account.throttle_time(now)
    }

    fn throttle_time(&self, now: Moment) -> Duration {
        self.account.lock().throttle_time(now)
    }
}

/// The quotas that hold for the client of one connection.
pub struct ActiveQuotas {
    quotas: Arc<QuotaManager>,
    produce: Option<Quota>,
    fetch: Option<Quota>,
    request: Option<Quota>,
    /// The last fetch was answered with nothing. The next one has its turn, or others of the same entity could be quicker each time.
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
}

/// Of one request; of most it counts nothing.
#[derive(Clone, Default)]
pub struct QuotaMeter {
    active: Option<Arc<ActiveQuotas>>,
    /// What was produced is owed until then.
    throttled_until: Moment,
}

impl QuotaMeter {
    pub(super) fn new(active: Option<Arc<ActiveQuotas>>) -> QuotaMeter {
        QuotaMeter {
            active,
            throttled_until: Moment::START,
        }
    }

    /// A request brings records. For so long nothing more is to be taken in from its client: what is behind it in the socket
    /// would go over the quota too.
    pub fn record_produce(&mut self, bytes: usize) -> Duration {
        let Some((active, quota)) = self.select(|active| active.produce.as_ref()) else {
            return Duration::ZERO;
        };
        let now = active.quotas.now();
        let throttle = quota.record(bytes as u64, now);
        self.throttled_until = now.after(throttle);
        throttle
    }

    /// For how long a consumer is to wait who is to get nothing now.
    pub fn fetch_throttle(&self) -> Option<Duration> {
        let (active, quota) = self.select(|active| active.fetch.as_ref())?;
        let throttle = quota.throttle_time(active.quotas.now());
        let is_refused = !throttle.is_zero() && !active.was_throttled.load(Ordering::Relaxed);
        active.was_throttled.store(is_refused, Ordering::Relaxed);
        is_refused.then_some(throttle)
    }

    /// How much an answer with records should have at most: what the quota gives in one window.
    pub fn fetch_bytes_max(&self) -> u64 {
        self.select(|active| active.fetch.as_ref())
            .map_or(u64::MAX, |(active, quota)| {
                quota.limit.amount_in(active.quotas.windows.size)
            })
    }

    /// A consumer gets an answer of this size, and is to wait for so long.
    pub fn record_fetch(&self, bytes: usize) -> Duration {
        self.select(|active| active.fetch.as_ref())
            .map_or(Duration::ZERO, |(active, quota)| {
                quota.record(bytes as u64, active.quotas.now())
            })
    }

    /// Whether it is counted how long threads work for the request.
    pub fn has_request_quota(&self) -> bool {
        self.select(|active| active.request.as_ref()).is_some()
    }

    /// Threads have worked for the request. The client hears of it with its next answer: this one is out.
    pub fn record_request_time(&self, time: Duration) {
        if let Some((active, quota)) = self.select(|active| active.request.as_ref()) {
            let nanos = u64::try_from(time.as_nanos()).unwrap_or(u64::MAX);
            quota.record(nanos, active.quotas.now());
        }
    }

    /// For how long the client is to wait after the answer, as far as it is known before it is written.
    pub fn throttle_time(&self) -> Duration {
        let Some(active) = &self.active else {
            return Duration::ZERO;
        };
        let now = active.quotas.now();
        let worked = active
            .request
            .as_ref()
            .map_or(Duration::ZERO, |quota| quota.throttle_time(now));
        // As in Kafka nobody waits for more than a window at a time because of his requests' time.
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
