//! What one request is charged, and for how long its client is to wait after the answer.
//!
//! Must not: know an API, or look into an image.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use broker_core::quota::{QuotaBucket, QuotaRate};
use ids::Moment;
use parking_lot::Mutex;

use super::Quotas;

/// One quota of a client.
pub struct Quota {
    /// Shared by all connections of whoever pays. Each holds it once.
    pub account: Arc<Mutex<QuotaBucket>>,
    /// How much it is.
    pub limit: QuotaRate,
}

impl Quota {
    /// Takes, and tells until when it is owed.
    fn take(&self, amount: u64, now: Moment) -> Duration {
        // One is held by the list of all accounts.
        let sharers = u32::try_from(Arc::strong_count(&self.account) - 1).unwrap_or(u32::MAX);
        let mut account = self.account.lock();
        account.record(amount, self.limit, sharers, now);
        account.throttle_time(now)
    }

    fn owed(&self, now: Moment) -> Duration {
        self.account.lock().throttle_time(now)
    }
}

/// The quotas that hold for the client of one connection.
pub struct Charged {
    quotas: Arc<Quotas>,
    produced: Option<Quota>,
    fetched: Option<Quota>,
    worked: Option<Quota>,
    /// The last fetch was answered with nothing. The next one has its turn, or others of the same entity could be quicker each time.
    has_waited: AtomicBool,
}

impl Charged {
    pub(super) fn new(quotas: &Arc<Quotas>, [produced, fetched, worked]: [Option<Quota>; 3]) -> Charged {
        Charged {
            quotas: Arc::clone(quotas),
            produced,
            fetched,
            worked,
            has_waited: AtomicBool::new(false),
        }
    }
}

/// Of one request; of most it counts nothing.
#[derive(Clone, Default)]
pub struct Meter {
    charged: Option<Arc<Charged>>,
    /// What was produced is owed until then.
    until: Moment,
}

impl Meter {
    pub(super) fn of(charged: Option<Arc<Charged>>) -> Meter {
        Meter {
            charged,
            until: Moment::START,
        }
    }

    /// A request brings records. For so long nothing more is to be taken in from its client: what is behind it in the socket
    /// would go over the quota too.
    pub fn produced(&mut self, bytes: usize) -> Duration {
        let Some((charged, quota)) = self.with(|charged| charged.produced.as_ref()) else {
            return Duration::ZERO;
        };
        let now = charged.quotas.now();
        let owed = quota.take(bytes as u64, now);
        self.until = now.after(owed);
        owed
    }

    /// For how long a consumer is to wait who is to get nothing now.
    pub fn refuses_fetch(&self) -> Option<Duration> {
        let (charged, quota) = self.with(|charged| charged.fetched.as_ref())?;
        let owed = quota.owed(charged.quotas.now());
        let is_refused = !owed.is_zero() && !charged.has_waited.load(Ordering::Relaxed);
        charged.has_waited.store(is_refused, Ordering::Relaxed);
        is_refused.then_some(owed)
    }

    /// How much an answer with records should have at most: what the quota gives in one window.
    pub fn fetch_bytes_max(&self) -> u64 {
        self.with(|charged| charged.fetched.as_ref())
            .map_or(u64::MAX, |(charged, quota)| {
                quota.limit.amount_in(charged.quotas.windows.size)
            })
    }

    /// A consumer gets an answer of this size, and is to wait for so long.
    pub fn fetched(&self, bytes: usize) -> Duration {
        self.with(|charged| charged.fetched.as_ref())
            .map_or(Duration::ZERO, |(charged, quota)| {
                quota.take(bytes as u64, charged.quotas.now())
            })
    }

    /// Whether it is counted how long threads work for the request.
    pub fn counts_work(&self) -> bool {
        self.with(|charged| charged.worked.as_ref()).is_some()
    }

    /// Threads have worked for the request. The client hears of it with its next answer: this one is out.
    pub fn worked(&self, time: Duration) {
        if let Some((charged, quota)) = self.with(|charged| charged.worked.as_ref()) {
            let nanos = u64::try_from(time.as_nanos()).unwrap_or(u64::MAX);
            quota.take(nanos, charged.quotas.now());
        }
    }

    /// For how long the client is to wait after the answer, as far as it is known before it is written.
    pub fn throttle(&self) -> Duration {
        let Some(charged) = &self.charged else {
            return Duration::ZERO;
        };
        let now = charged.quotas.now();
        let worked = charged
            .worked
            .as_ref()
            .map_or(Duration::ZERO, |quota| quota.owed(now));
        // As in Kafka nobody waits for more than a window at a time because of his requests' time.
        let worked = worked.min(charged.quotas.windows.size);
        self.until.since(now).max(worked)
    }

    fn with<'a>(&'a self, quota: fn(&'a Charged) -> Option<&'a Quota>) -> Option<(&'a Charged, &'a Quota)> {
        let charged = self.charged.as_deref()?;
        Some((charged, quota(charged)?))
    }
}
