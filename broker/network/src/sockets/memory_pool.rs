//! The memory pool for the requests of all connections (`queued.max.request.bytes`) and for unsent responses. A request
//! that does not fit stays in its socket, and connections get memory in FIFO order.
//!
//! | Share | Used for |
//! | --- | --- |
//! | 1/2 | Produce |
//! | 1/8 | Produce of up to 64 KiB, which need not wait behind larger ones |
//! | 1/8 | other requests above 16 KiB; smaller ones, such as heartbeats and fetches, never wait |
//! | 1/4 | responses that grow with the cluster's size |
//!
//! A request reserves its full size before it is read, so a request that has started can always finish. A request
//! larger than its share takes the whole share and is served alone.
//!
//! This module must not read or send.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicUsize, Ordering};
use std::time::Duration;

use tokio::sync::Semaphore;
use tracing::info;

/// The maximum size of a small Produce request.
const SMALL_PRODUCE_BYTES: usize = 64 * 1024;
/// Non-Produce requests up to this size need no reservation, because a connection runs one at a time.
pub const SMALL_REQUEST_BYTES: usize = 16 * 1024;
/// The memory that a decoded non-Produce request uses per byte of its frame.
const DECODE_EXPANSION: usize = 4;
/// The assumed response size, in bytes, before any response was seen.
const RESPONSE_SIZE_ESTIMATE: usize = 16 * 1024;
/// The default pool is the available memory divided by this. Replication, log indexes, socket buffers and dirty pages
/// need the rest.
const POOL_DIVISOR: u64 = 4;
/// With the default pool size, one request may use the available memory divided by this.
const REQUEST_DIVISOR: u64 = 3;
/// One leader's fetch response may use the available memory divided by this.
const FETCH_DIVISOR: u64 = 32;
/// Socket buffers count toward a container's memory. With fewer bytes of memory than this, autotuning is off and each
/// buffer gets the memory divided by `SOCKET_DIVISOR`.
const SOCKET_AUTOTUNE_MIN_MEMORY: u64 = 1 << 30;
const SOCKET_DIVISOR: u64 = 1024;

/// A connection loses a reservation that others wait for if it transfers nothing, or almost nothing, for this long.
const STALL_TIMEOUT: Duration = Duration::from_secs(3);
/// The maximum number of times the stall timeout is halved when connections stall in a row, as after a network failure.
/// The waiting clients have their own timeouts.
const HALVINGS_MAX: u32 = 3;

/// The request memory pool of a node.
#[derive(Debug)]
pub struct MemoryPool {
    produce: Arc<SubPool>,
    small_produce: Arc<SubPool>,
    other: Arc<SubPool>,
    responses: Arc<SubPool>,
    /// The size of the last large response.
    last_response_size: AtomicUsize,
    stall_timeout: Duration,
    /// The number of times the stall timeout is currently halved.
    halvings: AtomicU32,
    /// The maximum request size, if the pool size is derived from the available memory.
    pub request_bytes_max: usize,
    /// The maximum fetch size that this broker requests from a leader when memory is limited.
    pub fetched_bytes_max: u32,
    /// The socket buffer size, or `None` to let the OS choose.
    pub socket_bytes: Option<usize>,
}

/// The class and size of a request, which select its sub-pool.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestClass {
    Produce(usize),
    Other(usize),
}

/// A pending reservation. It keeps its place in the queue until dropped.
pub type PendingReservation = Pin<Box<dyn Future<Output = Reservation> + Send + Sync>>;

impl MemoryPool {
    /// Creates a pool. `configured` is `queued.max.request.bytes`, where 0 or less means unlimited. If it is unset, the
    /// size is derived from `memory`.
    pub fn new(configured: Option<i64>, memory: Option<u64>) -> MemoryPool {
        MemoryPool::with_stall_timeout(configured, memory, STALL_TIMEOUT)
    }

    /// Like [`MemoryPool::new`], with a custom stall timeout.
    pub(super) fn with_stall_timeout(
        configured: Option<i64>,
        memory: Option<u64>,
        stall_timeout: Duration,
    ) -> MemoryPool {
        let bytes = match configured {
            Some(configured) => u64::try_from(configured).ok().filter(|bytes| *bytes > 0),
            None => memory.map(|memory| memory / POOL_DIVISOR),
        };
        match bytes {
            Some(bytes) => info!(bytes, "total memory for client requests is limited"),
            None => info!("total memory for client requests is unlimited"),
        }
        let to_usize = |bytes: u64| usize::try_from(bytes).unwrap_or(usize::MAX);
        let all = bytes.map_or(usize::MAX, to_usize).min(Semaphore::MAX_PERMITS);
        // An unlimited pool also disables the other memory-derived limits.
        let memory = if bytes.is_some() { memory } else { None };
        let largest = if configured.is_none() { memory } else { None };
        let fetched = memory.and_then(|memory| u32::try_from(memory / FETCH_DIVISOR).ok());
        MemoryPool {
            produce: SubPool::new(all / 2),
            small_produce: SubPool::new(all / 8),
            other: SubPool::new(all / 8),
            responses: SubPool::new(all / 4),
            last_response_size: AtomicUsize::new(RESPONSE_SIZE_ESTIMATE),
            stall_timeout,
            halvings: AtomicU32::new(0),
            request_bytes_max: largest.map_or(usize::MAX, |memory| to_usize(memory / REQUEST_DIVISOR)),
            fetched_bytes_max: fetched.unwrap_or(u32::MAX),
            socket_bytes: memory
                .filter(|memory| *memory < SOCKET_AUTOTUNE_MIN_MEMORY)
                .map(|memory| to_usize(memory / SOCKET_DIVISOR)),
        }
    }

    /// Returns the time for which a connection may stall while others wait for memory.
    pub fn stall_timeout(&self) -> Duration {
        self.stall_timeout / (1 << self.halvings.load(Ordering::Relaxed))
    }

    /// Records a stalled connection, which halves the stall timeout.
    pub fn record_stall(&self) {
        // Two concurrent calls may count as one.
        let halvings = self.halvings.load(Ordering::Relaxed);
        self.halvings
            .store(HALVINGS_MAX.min(halvings + 1), Ordering::Relaxed);
    }

    /// Records that a slow request completed, which undoes one halving.
    pub fn record_progress(&self) {
        let halvings = self.halvings.load(Ordering::Relaxed);
        if halvings > 0 {
            self.halvings.store(halvings - 1, Ordering::Relaxed);
        }
    }

    /// Returns true if any connection waits for memory.
    pub fn has_waiters(&self) -> bool {
        let sub_pools = [&self.produce, &self.small_produce, &self.other, &self.responses];
        sub_pools.into_iter().any(|sub_pool| sub_pool.has_waiters())
    }

    /// Reserves memory for a request if it is available and no other request waits for it.
    pub fn try_reserve(&self, class: RequestClass) -> Option<Reservation> {
        let (sub_pool, size) = self.sub_pool(class);
        let spare = || match class {
            RequestClass::Produce(size) if size <= SMALL_PRODUCE_BYTES => self.produce.try_reserve(size),
            RequestClass::Produce(_) | RequestClass::Other(_) => None,
        };
        sub_pool.try_reserve(size).or_else(spare)
    }

    /// Waits for memory for a request.
    pub fn reserve(&self, class: RequestClass) -> PendingReservation {
        let (sub_pool, size) = self.sub_pool(class);
        Box::pin(Arc::clone(sub_pool).reserve(size))
    }

    fn sub_pool(&self, class: RequestClass) -> (&Arc<SubPool>, usize) {
        match class {
            RequestClass::Produce(size) if size <= SMALL_PRODUCE_BYTES => (&self.small_produce, size),
            RequestClass::Produce(size) => (&self.produce, size),
            RequestClass::Other(size) => (&self.other, size.saturating_mul(DECODE_EXPANSION)),
        }
    }

    /// Waits for memory for a large response, estimating its size from the last one.
    pub async fn reserve_response(&self) -> Reservation {
        let size = self.last_response_size.load(Ordering::Relaxed);
        match self.responses.try_reserve(size) {
            Some(reservation) => reservation,
            None => Arc::clone(&self.responses).reserve(size).await,
        }
    }

    /// Adjusts a reservation to the response's actual size.
    pub fn resize_response(&self, reservation: &mut Reservation, size: usize) {
        self.last_response_size
            .store(size.max(RESPONSE_SIZE_ESTIMATE), Ordering::Relaxed);
        reservation.resize(size);
    }
}

/// One share of the pool.
#[derive(Debug)]
struct SubPool {
    free: Semaphore,
    size: usize,
    waiters: AtomicUsize,
}

impl SubPool {
    fn new(size: usize) -> Arc<SubPool> {
        let size = size.max(1);
        Arc::new(SubPool {
            free: Semaphore::new(size),
            size,
            waiters: AtomicUsize::new(0),
        })
    }

    fn has_waiters(&self) -> bool {
        self.waiters.load(Ordering::Relaxed) > 0
    }

    /// Caps a size at the whole sub-pool.
    fn clamp_size(&self, size: usize) -> u32 {
        u32::try_from(size.min(self.size)).unwrap_or(u32::MAX)
    }

    fn try_reserve(self: &Arc<Self>, size: usize) -> Option<Reservation> {
        let size = self.clamp_size(size);
        self.free.try_acquire_many(size).ok()?.forget();
        Some(Reservation {
            sub_pool: Arc::clone(self),
            size: size as usize,
        })
    }

    async fn reserve(self: Arc<Self>, size: usize) -> Reservation {
        let size = self.clamp_size(size);
        let guard = WaiterGuard::new(&self.waiters);
        let permit = self.free.acquire_many(size).await;
        permit.expect("the semaphore must never be closed").forget();
        drop(guard);
        Reservation {
            size: size as usize,
            sub_pool: self,
        }
    }
}

/// Counts one waiter until dropped.
struct WaiterGuard<'a>(&'a AtomicUsize);

impl WaiterGuard<'_> {
    fn new(waiters: &AtomicUsize) -> WaiterGuard<'_> {
        waiters.fetch_add(1, Ordering::Relaxed);
        WaiterGuard(waiters)
    }
}

impl Drop for WaiterGuard<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Reserved memory, released on drop.
#[derive(Debug)]
pub struct Reservation {
    sub_pool: Arc<SubPool>,
    size: usize,
}

impl Reservation {
    /// Returns true if others wait for memory from the same sub-pool.
    pub fn has_waiters(&self) -> bool {
        self.sub_pool.has_waiters()
    }

    /// Changes the reserved size. It grows only as far as memory is free, without waiting.
    fn resize(&mut self, size: usize) {
        if size < self.size {
            self.sub_pool.free.add_permits(self.size - size);
            self.size = size;
        } else {
            self.size += self.sub_pool.free.forget_permits(size - self.size);
        }
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.sub_pool.free.add_permits(self.size);
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    const KIB: usize = 1024;

    fn pool(bytes: usize) -> MemoryPool {
        MemoryPool::new(Some(bytes as i64), None)
    }

    #[test]
    fn pool_size_defaults_to_a_share_of_memory() {
        let free = |pool: MemoryPool| pool.produce.size;
        assert_eq!(free(MemoryPool::new(None, Some(1 << 30))), (1 << 30) / 8);
        assert_eq!(free(MemoryPool::new(Some(1 << 20), Some(1 << 30))), 1 << 19);
        let container = MemoryPool::new(None, Some(128 << 20));
        assert_eq!(container.socket_bytes, Some(128 << 10));
        for unbounded in [
            MemoryPool::new(Some(-1), Some(1 << 30)),
            MemoryPool::new(None, None),
        ] {
            assert_eq!(
                (unbounded.request_bytes_max, unbounded.socket_bytes),
                (usize::MAX, None)
            );
            assert!(free(unbounded) > 1 << 50);
        }
    }

    #[test]
    fn waiters_are_served_before_new_requests() {
        let memory_pool = pool(1000 * KIB);
        let large = RequestClass::Produce(400 * KIB);
        let small = RequestClass::Produce(100 * KIB);
        let first = memory_pool.try_reserve(large).unwrap();
        let mut second = memory_pool.reserve(large);
        assert!(second.as_mut().now_or_never().is_none());
        assert!(first.has_waiters());
        assert!(
            memory_pool.try_reserve(small).is_none(),
            "there is room, and somebody waits for it"
        );
        drop(first);
        let second = second.now_or_never().unwrap();
        assert!(!second.has_waiters());
        assert!(memory_pool.try_reserve(small).is_some());
    }

    #[test]
    fn request_larger_than_its_pool_is_served_alone() {
        let memory_pool = pool(1000 * KIB);
        let huge = memory_pool
            .try_reserve(RequestClass::Produce(9000 * KIB))
            .unwrap();
        assert!(memory_pool.try_reserve(RequestClass::Produce(70 * KIB)).is_none());
        assert!(
            memory_pool.try_reserve(RequestClass::Produce(10 * KIB)).is_some(),
            "small ones go on"
        );
        assert!(
            memory_pool.try_reserve(RequestClass::Other(20 * KIB)).is_some(),
            "others too"
        );
        drop(huge);
        assert!(memory_pool.try_reserve(RequestClass::Produce(70 * KIB)).is_some());
    }

    #[test]
    fn stall_timeout_shrinks_with_repeated_stalls() {
        let memory_pool = pool(1000 * KIB);
        (0..10).for_each(|_| memory_pool.record_stall());
        assert_eq!(memory_pool.stall_timeout(), STALL_TIMEOUT / 8);
        (0..10).for_each(|_| memory_pool.record_progress());
        assert_eq!(memory_pool.stall_timeout(), STALL_TIMEOUT);
    }

    #[test]
    fn response_reservation_uses_the_last_response_size() {
        let memory_pool = pool(1000 * KIB);
        let mut reservations = Vec::new();
        while let Some(mut reservation) = memory_pool.reserve_response().now_or_never() {
            memory_pool.resize_response(&mut reservation, 60 * KIB);
            reservations.push(reservation);
        }
        assert_eq!(reservations.len(), 4, "a quarter holds four of them");
        reservations.pop();
        assert!(memory_pool.reserve_response().now_or_never().is_some());
    }
}
