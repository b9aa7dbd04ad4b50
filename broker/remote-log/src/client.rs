//! Sends requests to the object store, with limited concurrency and with backoff. `remote_log::StoreHealth` has the rules.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use futures::FutureExt;
use host::{Clock, Entropy};
use object_store_client::{StoreError, StoreErrorKind};
use parking_lot::Mutex;
use remote_log::keys::IDENTITY;
use remote_log::{Outcome, RemoteSettings, RequestKind, StalledDeletions, StoreHealth, StoreRequest};
use tokio::sync::Notify;
use tracing::{debug, info, warn};

use super::backoffs::BackoffQueue;
use super::identity_guard::IdentityGuard;
use super::limits::Limits;
use super::object_store::ObjectStore;

/// After this many attempts the caller decides whether it still needs the request.
const ATTEMPTS_MAX: usize = 4;

/// A read that fails this often, while the store serves other objects, counts as refused. That takes about three seconds.
const OBJECT_FAILURES_MAX: u32 = 6;
const OBJECT_BACKOFF_MIN: Duration = Duration::from_millis(100);
/// The pause of a caller that repeats a refused request at once.
const REFUSAL_BACKOFF: Duration = Duration::from_secs(1);

/// A hedged request is sent again after this time, plus the time for its bytes at the following rate.
const HEDGE_DELAY: Duration = Duration::from_millis(250);
const HEDGE_BYTES_PER_MILLI: u64 = 8 << 10;

/// The timeout of a transfer of at least this size suggests that too many share a slow link.
const LARGE_BYTES_MIN: u64 = 256 << 10;

/// A client for one store.
pub struct StoreClient {
    store: Box<dyn ObjectStore>,
    limits: Arc<Limits>,
    clock: Arc<dyn Clock>,
    entropy: Arc<dyn Entropy>,
    pools: [RequestPool; 4],
    pub identity: IdentityGuard,
    pub stalled_deletions: Mutex<StalledDeletions>,
}

/// The requests of one kind.
#[derive(Default)]
pub struct RequestPool {
    health: Mutex<StoreHealth>,
    /// Keeps the waiting requests in order.
    queue: tokio::sync::Mutex<()>,
    finished: Notify,
    backoffs: BackoffQueue,
    has_warned: AtomicBool,
    pub requests: AtomicU64,
    pub errors: AtomicU64,
}

/// A request's place in its pool.
struct Slot<'a> {
    pool: &'a RequestPool,
    number: u64,
}

impl Drop for Slot<'_> {
    fn drop(&mut self) {
        self.pool.health.lock().finish(self.number);
        self.pool.finished.notify_one();
    }
}

impl StoreClient {
    pub(super) fn new(
        store: Box<dyn ObjectStore>,
        limits: Arc<Limits>,
        clock: Arc<dyn Clock>,
        entropy: Arc<dyn Entropy>,
        settings: &RemoteSettings,
    ) -> Self {
        Self {
            store,
            limits,
            clock,
            entropy,
            pools: Default::default(),
            identity: IdentityGuard::default(),
            stalled_deletions: Mutex::new(StalledDeletions::new(settings)),
        }
    }

    /// Returns the pool of one kind of request, which has its counters.
    pub fn pool(&self, kind: RequestKind) -> &RequestPool {
        &self.pools[kind as usize]
    }

    /// Describes a lasting failure or a request that hangs.
    pub fn problem(&self) -> Option<String> {
        self.pools
            .iter()
            .find_map(|pool| pool.health.lock().problem(self.clock.now()))
    }

    /// Returns true if listings or deletions have a problem, and no other requests.
    pub fn is_only_cleanup_failing(&self) -> bool {
        let is_failing = |kind| self.pool(kind).health.lock().problem(self.clock.now()).is_some();
        is_failing(RequestKind::Cleanup)
            && ![RequestKind::Read, RequestKind::Write, RequestKind::Wal]
                .into_iter()
                .any(is_failing)
    }

    /// Returns the error of a recent request, even if others have succeeded since.
    pub fn last_error(&self) -> Option<String> {
        self.pools
            .iter()
            .rev()
            .find_map(|pool| pool.health.lock().last_error(self.clock.now()))
    }

    /// Sends a request. [`Outcome::Failed`] is returned after a backoff, so the caller may retry at once.
    pub async fn send(&self, request: &StoreRequest) -> Outcome {
        match self.send_or_refuse(request).await {
            Outcome::Refused(reason) => {
                if let StoreRequest::Get { key, .. } = request {
                    // The caller reports nothing, so the store's health has to.
                    let message = format!("{key} cannot be read: {reason}");
                    self.record_failure(request, &message);
                    task::sleep(REFUSAL_BACKOFF).await;
                }
                Outcome::Failed
            }
            outcome => outcome,
        }
    }

    /// Like [`Self::send_or_refuse`], with a second attempt if the first is slow. A dropped connection then costs no timeout.
    pub async fn send_hedged(&self, request: &StoreRequest) -> Outcome {
        let second = async {
            task::sleep(HEDGE_DELAY + Duration::from_millis(request.size_bytes() / HEDGE_BYTES_PER_MILLI))
                .await;
            // A request that waits for a place or fails is not merely unlucky.
            while !self.is_calm(request.kind()) {
                task::sleep(HEDGE_DELAY).await;
            }
            self.send_or_refuse(request).await
        };
        tokio::select! {
            biased;
            outcome = self.send_or_refuse(request) => outcome,
            outcome = second => outcome,
        }
    }

    fn is_calm(&self, kind: RequestKind) -> bool {
        let pool = self.pool(kind);
        pool.queue.try_lock().is_ok() && pool.backoffs.is_empty(self.clock.now())
    }

    /// Like [`Self::send`], for a caller that handles [`Outcome::Refused`].
    pub async fn send_or_refuse(&self, request: &StoreRequest) -> Outcome {
        let pool = self.pool(request.kind());
        let mut failures = 0;
        let mut object_failures = 0;
        loop {
            let slot = self.acquire(request.kind()).await;
            pool.requests.fetch_add(1, Ordering::Relaxed);
            let error = match catch_panic(self.identity.run(&*self.store, request)).await {
                Ok(outcome) => {
                    self.record_success(request);
                    self.record_deletion(request, &outcome);
                    return outcome;
                }
                Err(error) => error,
            };
            pool.errors.fetch_add(1, Ordering::Relaxed);
            debug!(kind = ?request.kind(), %error, "a request to the object store failed");
            self.reduce_concurrency(request, &error);
            let is_denied = error.kind == StoreErrorKind::Denied;
            let is_object_failure = self.is_object_failure(request, &error).await;
            drop(slot);
            if is_object_failure {
                object_failures += 1;
                if is_denied || object_failures == OBJECT_FAILURES_MAX {
                    return Outcome::Refused(error.message);
                }
                self.back_off(request.kind(), OBJECT_BACKOFF_MIN * (1 << (object_failures - 1)))
                    .await;
                continue;
            }
            let message = match request {
                StoreRequest::Put { key, .. } | StoreRequest::Create { key, .. } if is_denied => {
                    format!("{key} cannot be written: {}", error.message)
                }
                _ => error.message.clone(),
            };
            let backoff = self.record_failure(request, &message);
            self.back_off(request.kind(), backoff).await;
            failures += 1;
            if failures == ATTEMPTS_MAX || pool.has_warned.load(Ordering::Relaxed) {
                let is_read = matches!(request, StoreRequest::Get { .. });
                return if is_denied && !is_read {
                    Outcome::Refused(error.message)
                } else {
                    Outcome::Failed
                };
            }
        }
    }

    /// Returns true if a read has failed although the store works, as when the object is archived.
    async fn is_object_failure(&self, request: &StoreRequest, error: &StoreError) -> bool {
        matches!(request, StoreRequest::Get { key, .. } if key != IDENTITY)
            && matches!(error.kind, StoreErrorKind::Denied | StoreErrorKind::Unavailable)
            && catch_panic(self.identity.is_reachable(&*self.store).map(Ok)).await == Ok(true)
    }

    async fn acquire(&self, kind: RequestKind) -> Slot<'_> {
        let pool = self.pool(kind);
        let _first_in_line = pool.queue.lock().await;
        loop {
            if let Some(number) = pool
                .health
                .lock()
                .try_start(self.limits.pool_size(kind), self.clock.now())
            {
                return Slot { pool, number };
            }
            pool.finished.notified().await;
        }
    }

    fn reduce_concurrency(&self, request: &StoreRequest, error: &StoreError) {
        let is_overloaded = match error.kind {
            StoreErrorKind::Throttled => true,
            StoreErrorKind::TimedOut => request.size_bytes() >= LARGE_BYTES_MIN,
            _ => false,
        };
        if is_overloaded && request.kind() != RequestKind::Wal {
            self.pool(request.kind()).health.lock().on_throttled();
        }
    }

    fn record_success(&self, request: &StoreRequest) {
        let pool = self.pool(request.kind());
        let mut health = pool.health.lock();
        health.on_success(request.size_bytes());
        if pool.has_warned.load(Ordering::Relaxed) && !health.is_failing(self.clock.now()) {
            pool.has_warned.store(false, Ordering::Relaxed);
            info!(kind = ?request.kind(), "requests to the object store succeed again");
        }
    }

    fn record_deletion(&self, request: &StoreRequest, outcome: &Outcome) {
        let StoreRequest::Delete { keys } = request else {
            return;
        };
        let now = self.clock.now();
        let mut stalled = self.stalled_deletions.lock();
        let Outcome::Undeleted(objects) = outcome else {
            return stalled.record(keys, &[], now);
        };
        self.pool(request.kind()).errors.fetch_add(1, Ordering::Relaxed);
        let was_stalled = stalled.list(now).next().is_some();
        stalled.record(keys, objects, now);
        if !was_stalled && let Some(first) = stalled.list(now).next() {
            warn!(
                key = first.object.key,
                why = first.object.reason,
                "the object store does not delete some objects; `millrace status` lists them"
            );
        }
    }

    /// Returns the backoff.
    fn record_failure(&self, request: &StoreRequest, error: &str) -> Duration {
        let kind = request.kind();
        let pool = self.pool(kind);
        let now = self.clock.now();
        let mut health = pool.health.lock();
        let backoff = health.on_failure(
            error.to_owned(),
            request.size_bytes(),
            now,
            self.entropy.next_u64(),
        );
        if health.problem(now).is_some() && !pool.has_warned.swap(true, Ordering::Relaxed) {
            warn!(
                ?kind,
                error, "requests to the object store fail, and are retried; run `millrace store check`"
            );
        }
        backoff
    }

    async fn back_off(&self, kind: RequestKind, backoff: Duration) {
        let pool = self.pool(kind);
        // The store may be back by the time that a queued backoff starts.
        let duration = |has_waited: bool| {
            if has_waited && pool.health.lock().has_succeeded() {
                backoff.min(OBJECT_BACKOFF_MIN)
            } else {
                backoff
            }
        };
        pool.backoffs
            .sleep(self.limits.pool_size(kind), &*self.clock, duration)
            .await;
    }
}

/// No response of a store may end the process.
async fn catch_panic<T>(request: impl Future<Output = Result<T, StoreError>>) -> Result<T, StoreError> {
    AssertUnwindSafe(request)
        .catch_unwind()
        .await
        .unwrap_or_else(|_| {
            Err(StoreError {
                kind: StoreErrorKind::Unavailable,
                message: "the client library panicked".to_owned(),
            })
        })
}
