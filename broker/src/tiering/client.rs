//! Sends requests to the object store, with limited concurrency and with backoff. `remote_log::StoreHealth` has the rules.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use futures::FutureExt;
use host::{Clock, Entropy};
use parking_lot::Mutex;
use remote_log::{Outcome, RequestKind, StoreHealth, StoreRequest};
use store::{StoreError, StoreErrorKind};
use tokio::sync::Notify;
use tracing::{debug, info, warn};

use super::identity_guard::IdentityGuard;
use super::limits::Limits;
use super::object_store::ObjectStore;

/// After this many attempts the caller decides whether it still needs the request.
const ATTEMPTS_MAX: usize = 4;

/// A client for one store.
pub struct StoreClient {
    store: Box<dyn ObjectStore>,
    limits: Arc<Limits>,
    clock: Arc<dyn Clock>,
    entropy: Arc<dyn Entropy>,
    pools: [RequestPool; 4],
    pub identity: IdentityGuard,
}

/// The requests of one kind.
#[derive(Default)]
pub struct RequestPool {
    health: Mutex<StoreHealth>,
    /// Keeps the waiting requests in order.
    queue: tokio::sync::Mutex<()>,
    finished: Notify,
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
    ) -> Self {
        Self {
            store,
            limits,
            clock,
            entropy,
            pools: Default::default(),
            identity: IdentityGuard::default(),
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

    /// Returns the error of a recent request, even if others have succeeded since.
    pub fn last_error(&self) -> Option<String> {
        self.pools
            .iter()
            .rev()
            .find_map(|pool| pool.health.lock().last_error(self.clock.now()))
    }

    /// Sends a request. [`Outcome::Failed`] is returned after a backoff, so the caller may retry at once.
    pub async fn send(&self, request: &StoreRequest) -> Outcome {
        let pool = self.pool(request.kind());
        for _ in 0..ATTEMPTS_MAX {
            let _slot = self.acquire(request.kind()).await;
            pool.requests.fetch_add(1, Ordering::Relaxed);
            match self.attempt(request).await {
                Ok(outcome) => {
                    pool.health.lock().on_success();
                    if pool.has_warned.swap(false, Ordering::Relaxed) {
                        info!(kind = ?request.kind(), "requests to the object store succeed again");
                    }
                    return outcome;
                }
                Err(error) => self.back_off(request.kind(), error).await,
            }
            if pool.has_warned.load(Ordering::Relaxed) {
                break;
            }
        }
        Outcome::Failed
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

    async fn back_off(&self, kind: RequestKind, error: StoreError) {
        let pool = self.pool(kind);
        let now = self.clock.now();
        pool.errors.fetch_add(1, Ordering::Relaxed);
        debug!(?kind, %error, "a request to the object store failed");
        if error.kind == StoreErrorKind::Throttled && kind != RequestKind::Wal {
            pool.health.lock().on_throttled();
        }
        let backoff = pool
            .health
            .lock()
            .on_failure(error.to_string(), now, self.entropy.next_u64());
        if pool.health.lock().problem(now).is_some() && !pool.has_warned.swap(true, Ordering::Relaxed) {
            warn!(?kind, %error, "requests to the object store fail, and are retried; run `millrace store check`");
        }
        task::sleep(backoff).await;
    }

    /// No response of a store may end the process.
    async fn attempt(&self, request: &StoreRequest) -> Result<Outcome, StoreError> {
        AssertUnwindSafe(self.identity.run(&*self.store, request))
            .catch_unwind()
            .await
            .unwrap_or_else(|_| {
                Err(StoreError {
                    kind: StoreErrorKind::Unavailable,
                    message: "the client library panicked".to_owned(),
                })
            })
    }
}
