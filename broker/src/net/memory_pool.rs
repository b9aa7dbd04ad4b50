//! Room in memory: how much the requests of all connections may hold together (`queued.max.request.bytes`), and the
//! answers that wait for their clients. What does not fit waits in the sockets, each connection in its turn.
//!
//! | share | for |
//! | --- | --- |
//! | half | Produce |
//! | an eighth | Produce of up to 64 KiB, which need not wait behind larger ones |
//! | an eighth | other requests above 16 KiB; smaller ones, such as heartbeats and fetches, wait for nobody |
//! | a quarter | answers that are as long as the cluster is large |
//!
//! A request has room for all of itself before it is read, so whoever has begun can finish. What is larger than its
//! share takes all of that, and is served alone. Must not: read or send.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicUsize, Ordering};
use std::time::Duration;

use tokio::sync::Semaphore;
use tracing::info;

/// Requests up to this size are small, in bytes.
const SMALL_PRODUCE_BYTES: usize = 64 * 1024;
/// Only a request other than Produce that is larger needs room, in bytes: a connection has one of them at a time.
pub const SMALL_REQUEST_BYTES: usize = 16 * 1024;
/// What a request other than Produce takes when its strings and lists are decoded, for each of its bytes.
const DECODE_EXPANSION: usize = 4;
/// What an answer is thought to take before any was seen, in bytes.
const RESPONSE_SIZE_ESTIMATE: usize = 16 * 1024;
/// The part of the memory that a broker grants to requests unless it is told. Replication, the logs' indexes, buffers of
/// sockets and pages that are not on the disk yet need the rest.
const POOL_DIVISOR: u64 = 4;
/// The part of the memory that one request may take, where memory decides.
const REQUEST_DIVISOR: u64 = 3;
/// The part of the memory that the answer of one leader may take.
const FETCH_DIVISOR: u64 = 32;
/// What waits in sockets takes the memory of a container too. Below this much memory, in bytes, their buffers do not grow
/// by themselves, and each has this part of it.
const SOCKET_AUTOTUNE_MIN_MEMORY: u64 = 1 << 30;
const SOCKET_DIVISOR: u64 = 1024;

/// Who holds room that others wait for loses it when nothing, or next to nothing, comes or goes for this long.
const STALL_TIMEOUT: Duration = Duration::from_secs(3);
/// How often that time is halved when one after another is silent, as when a network broke: those who wait have little time
/// themselves.
const HALVINGS_MAX: u32 = 3;

/// The room of a node.
#[derive(Debug)]
pub struct MemoryPool {
    produce: Arc<SubPool>,
    small_produce: Arc<SubPool>,
    other: Arc<SubPool>,
    responses: Arc<SubPool>,
    /// The size of the last long answer.
    last_response_size: AtomicUsize,
    stall_timeout: Duration,
    /// How often the patience is halved now.
    halvings: AtomicU32,
    /// The largest request, where memory decides how much all of them hold.
    pub request_bytes_max: usize,
    /// The most that this broker asks a leader for where memory is short.
    pub fetched_bytes_max: u32,
    /// The buffers of each socket, where they are not left to the system.
    pub socket_bytes: Option<usize>,
}

/// What a request is, as far as room goes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestClass {
    /// A Produce of this size.
    Produce(usize),
    /// Something else.
    Other(usize),
}

/// A wait for room. It keeps its turn while it is not dropped.
pub type PendingReservation = Pin<Box<dyn Future<Output = Reservation> + Send + Sync>>;

impl MemoryPool {
    /// `given` is `queued.max.request.bytes`, no bound being 0 or less; without it the memory that was granted decides.
    pub fn new(configured: Option<i64>, memory: Option<u64>) -> MemoryPool {
        MemoryPool::with_stall_timeout(configured, memory, STALL_TIMEOUT)
    }

    /// The same, where others wait for another time.
    pub(super) fn with_stall_timeout(
        configured: Option<i64>,
        memory: Option<u64>,
        stall_timeout: Duration,
    ) -> MemoryPool {
        let bytes = match configured {
            Some(configured) => u64::try_from(configured).ok().filter(|bytes| 0 < *bytes),
            None => memory.map(|memory| memory / POOL_DIVISOR),
        };
        match bytes {
            Some(bytes) => info!(bytes, "total memory for client requests is limited"),
            None => info!("total memory for client requests is unlimited"),
        }
        let to_usize = |bytes: u64| usize::try_from(bytes).unwrap_or(usize::MAX);
        let all = bytes.map_or(usize::MAX, to_usize).min(Semaphore::MAX_PERMITS);
        // Who wants no bound wants none of these either.
        let memory = memory.filter(|_| bytes.is_some());
        let largest = memory.filter(|_| configured.is_none());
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

    /// For how long nothing, or next to nothing, may come or go while others wait for room.
    pub fn stall_timeout(&self) -> Duration {
        self.stall_timeout / (1 << self.halvings.load(Ordering::Relaxed))
    }

    /// Somebody was silent for too long.
    pub fn record_stall(&self) {
        // Two at a time may count as one.
        let halvings = self.halvings.load(Ordering::Relaxed);
        self.halvings
            .store(HALVINGS_MAX.min(halvings + 1), Ordering::Relaxed);
    }

    /// Somebody who was waited for went on to the end.
    pub fn record_progress(&self) {
        let halvings = self.halvings.load(Ordering::Relaxed);
        if 0 < halvings {
            self.halvings.store(halvings - 1, Ordering::Relaxed);
        }
    }

    /// Whether anybody waits for room.
    pub fn has_waiters(&self) -> bool {
        let sub_pools = [&self.produce, &self.small_produce, &self.other, &self.responses];
        sub_pools.into_iter().any(|sub_pool| sub_pool.has_waiters())
    }

    /// Room for a request, if there is some now and nobody waits for it.
    pub fn try_reserve(&self, class: RequestClass) -> Option<Reservation> {
        let (sub_pool, size) = self.sub_pool(class);
        let spare = || match class {
            RequestClass::Produce(size) if size <= SMALL_PRODUCE_BYTES => self.produce.try_reserve(size),
            RequestClass::Produce(_) | RequestClass::Other(_) => None,
        };
        sub_pool.try_reserve(size).or_else(spare)
    }

    /// Waits for room.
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

    /// Waits for room for a long answer, of which only the last ones tell how long it will be.
    pub async fn reserve_response(&self) -> Reservation {
        let size = self.last_response_size.load(Ordering::Relaxed);
        match self.responses.try_reserve(size) {
            Some(reservation) => reservation,
            None => Arc::clone(&self.responses).reserve(size).await,
        }
    }

    /// The answer is there, and takes this much.
    pub fn resize_response(&self, reservation: &mut Reservation, size: usize) {
        self.last_response_size
            .store(size.max(RESPONSE_SIZE_ESTIMATE), Ordering::Relaxed);
        reservation.resize(size);
    }
}

/// Room that several take from.
#[derive(Debug)]
struct SubPool {
    free: Semaphore,
    size: usize,
    /// How many wait.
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
        0 < self.waiters.load(Ordering::Relaxed)
    }

    /// What is larger than all of it takes all.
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
        permit.expect("the semaphore is never closed").forget();
        drop(guard);
        Reservation {
            size: size as usize,
            sub_pool: self,
        }
    }
}

/// Counts somebody who waits until it is dropped.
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

/// Room that is taken, and given back when dropped.
#[derive(Debug)]
pub struct Reservation {
    sub_pool: Arc<SubPool>,
    size: usize,
}

impl Reservation {
    /// Whether others wait for it.
    pub fn has_waiters(&self) -> bool {
        self.sub_pool.has_waiters()
    }

    /// It is for more or less than was thought. More is taken as far as there is room, and nobody is waited for.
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
            assert!(1 << 50 < free(unbounded));
        }
    }

    #[test]
    fn waiters_are_served_before_new_requests() {
        let memory_pool = pool(1000 * KIB);
        let (large, small) = (RequestClass::Produce(400 * KIB), RequestClass::Produce(100 * KIB));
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
        let mut current = Vec::new();
        while let Some(mut reservation) = memory_pool.reserve_response().now_or_never() {
            memory_pool.resize_response(&mut reservation, 60 * KIB);
            current.push(reservation);
        }
        assert_eq!(current.len(), 4, "a quarter holds four of them");
        current.pop();
        assert!(memory_pool.reserve_response().now_or_never().is_some());
    }
}
