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
const SMALL_PRODUCE: usize = 64 * 1024;
/// Only a request other than Produce that is larger needs room, in bytes: a connection has one of them at a time.
pub const SMALL_OTHER: usize = 16 * 1024;
/// What a request other than Produce takes when its strings and lists are decoded, for each of its bytes.
const DECODED: usize = 4;
/// What an answer is thought to take before any was seen, in bytes.
const ANSWER_GUESS: usize = 16 * 1024;
/// The part of the memory that a broker grants to requests unless it is told. Replication, the logs' indexes, buffers of
/// sockets and pages that are not on the disk yet need the rest.
const MEMORY_PART: u64 = 4;
/// The part of the memory that one request may take, where memory decides.
const REQUEST_PART: u64 = 3;
/// The part of the memory that the answer of one leader may take.
const FETCHED_PART: u64 = 32;
/// What waits in sockets takes the memory of a container too. Below this much memory, in bytes, their buffers do not grow
/// by themselves, and each has this part of it.
const SOCKETS_GROW_FROM: u64 = 1 << 30;
const SOCKET_PART: u64 = 1024;

/// Who holds room that others wait for loses it when nothing, or next to nothing, comes or goes for this long.
const PATIENCE: Duration = Duration::from_secs(3);
/// How often that time is halved when one after another is silent, as when a network broke: those who wait have little time
/// themselves.
const HALVINGS_MAX: u32 = 3;

/// The room of a node.
#[derive(Debug)]
pub struct Room {
    produce: Arc<Share>,
    small_produce: Arc<Share>,
    other: Arc<Share>,
    answers: Arc<Share>,
    /// The size of the last long answer.
    answer_size: AtomicUsize,
    patience: Duration,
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
pub enum Wish {
    /// A Produce of this size.
    Produce(usize),
    /// Something else.
    Other(usize),
}

/// A wait for room. It keeps its turn while it is not dropped.
pub type Waiting = Pin<Box<dyn Future<Output = Taken> + Send + Sync>>;

impl Room {
    /// `given` is `queued.max.request.bytes`, no bound being 0 or less; without it the memory that was granted decides.
    pub fn new(given: Option<i64>, memory: Option<u64>) -> Room {
        Room::with_patience(given, memory, PATIENCE)
    }

    /// The same, where others wait for another time.
    pub(super) fn with_patience(given: Option<i64>, memory: Option<u64>, patience: Duration) -> Room {
        let bytes = match given {
            Some(given) => u64::try_from(given).ok().filter(|bytes| 0 < *bytes),
            None => memory.map(|memory| memory / MEMORY_PART),
        };
        match bytes {
            Some(bytes) => info!(
                bytes,
                "requests of all clients may hold this much memory together"
            ),
            None => info!("requests of clients may hold any amount of memory"),
        }
        let fitting = |bytes: u64| usize::try_from(bytes).unwrap_or(usize::MAX);
        let all = bytes.map_or(usize::MAX, fitting).min(Semaphore::MAX_PERMITS);
        // Who wants no bound wants none of these either.
        let memory = memory.filter(|_| bytes.is_some());
        let largest = memory.filter(|_| given.is_none());
        let fetched = memory.and_then(|memory| u32::try_from(memory / FETCHED_PART).ok());
        Room {
            produce: Share::new(all / 2),
            small_produce: Share::new(all / 8),
            other: Share::new(all / 8),
            answers: Share::new(all / 4),
            answer_size: AtomicUsize::new(ANSWER_GUESS),
            patience,
            halvings: AtomicU32::new(0),
            request_bytes_max: largest.map_or(usize::MAX, |memory| fitting(memory / REQUEST_PART)),
            fetched_bytes_max: fetched.unwrap_or(u32::MAX),
            socket_bytes: memory
                .filter(|memory| *memory < SOCKETS_GROW_FROM)
                .map(|memory| fitting(memory / SOCKET_PART)),
        }
    }

    /// For how long nothing, or next to nothing, may come or go while others wait for room.
    pub fn patience(&self) -> Duration {
        self.patience / (1 << self.halvings.load(Ordering::Relaxed))
    }

    /// Somebody was silent for too long.
    pub fn lost_patience(&self) {
        // Two at a time may count as one.
        let halvings = self.halvings.load(Ordering::Relaxed);
        self.halvings
            .store(HALVINGS_MAX.min(halvings + 1), Ordering::Relaxed);
    }

    /// Somebody who was waited for went on to the end.
    pub fn gained_patience(&self) {
        let halvings = self.halvings.load(Ordering::Relaxed);
        if 0 < halvings {
            self.halvings.store(halvings - 1, Ordering::Relaxed);
        }
    }

    /// Whether anybody waits for room.
    pub fn is_wanted(&self) -> bool {
        let shares = [&self.produce, &self.small_produce, &self.other, &self.answers];
        shares.into_iter().any(|share| share.is_wanted())
    }

    /// Room for a request, if there is some now and nobody waits for it.
    pub fn try_take(&self, wish: Wish) -> Option<Taken> {
        let (share, size) = self.share(wish);
        let spare = || match wish {
            Wish::Produce(size) if size <= SMALL_PRODUCE => self.produce.try_take(size),
            Wish::Produce(_) | Wish::Other(_) => None,
        };
        share.try_take(size).or_else(spare)
    }

    /// Waits for room.
    pub fn take(&self, wish: Wish) -> Waiting {
        let (share, size) = self.share(wish);
        Box::pin(Arc::clone(share).take(size))
    }

    fn share(&self, wish: Wish) -> (&Arc<Share>, usize) {
        match wish {
            Wish::Produce(size) if size <= SMALL_PRODUCE => (&self.small_produce, size),
            Wish::Produce(size) => (&self.produce, size),
            Wish::Other(size) => (&self.other, size.saturating_mul(DECODED)),
        }
    }

    /// Waits for room for a long answer, of which only the last ones tell how long it will be.
    pub async fn answer(&self) -> Taken {
        let size = self.answer_size.load(Ordering::Relaxed);
        match self.answers.try_take(size) {
            Some(taken) => taken,
            None => Arc::clone(&self.answers).take(size).await,
        }
    }

    /// The answer is there, and takes this much.
    pub fn answered(&self, taken: &mut Taken, size: usize) {
        self.answer_size.store(size.max(ANSWER_GUESS), Ordering::Relaxed);
        taken.resize(size);
    }
}

/// Room that several take from.
#[derive(Debug)]
struct Share {
    free: Semaphore,
    size: usize,
    /// How many wait.
    wanted: AtomicUsize,
}

impl Share {
    fn new(size: usize) -> Arc<Share> {
        let size = size.max(1);
        Arc::new(Share {
            free: Semaphore::new(size),
            size,
            wanted: AtomicUsize::new(0),
        })
    }

    fn is_wanted(&self) -> bool {
        0 < self.wanted.load(Ordering::Relaxed)
    }

    /// What is larger than all of it takes all.
    fn fitting(&self, size: usize) -> u32 {
        u32::try_from(size.min(self.size)).unwrap_or(u32::MAX)
    }

    fn try_take(self: &Arc<Self>, size: usize) -> Option<Taken> {
        let size = self.fitting(size);
        self.free.try_acquire_many(size).ok()?.forget();
        Some(Taken {
            share: Arc::clone(self),
            size: size as usize,
        })
    }

    async fn take(self: Arc<Self>, size: usize) -> Taken {
        let size = self.fitting(size);
        let waits = Wanted::count(&self.wanted);
        let permit = self.free.acquire_many(size).await;
        permit.expect("nobody closes it").forget();
        drop(waits);
        Taken {
            size: size as usize,
            share: self,
        }
    }
}

/// Counts somebody who waits until it is dropped.
struct Wanted<'a>(&'a AtomicUsize);

impl Wanted<'_> {
    fn count(wanted: &AtomicUsize) -> Wanted<'_> {
        wanted.fetch_add(1, Ordering::Relaxed);
        Wanted(wanted)
    }
}

impl Drop for Wanted<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Room that is taken, and given back when dropped.
#[derive(Debug)]
pub struct Taken {
    share: Arc<Share>,
    size: usize,
}

impl Taken {
    /// Whether others wait for it.
    pub fn is_wanted(&self) -> bool {
        self.share.is_wanted()
    }

    /// It is for more or less than was thought. More is taken as far as there is room, and nobody is waited for.
    fn resize(&mut self, size: usize) {
        if size < self.size {
            self.share.free.add_permits(self.size - size);
            self.size = size;
        } else {
            self.size += self.share.free.forget_permits(size - self.size);
        }
    }
}

impl Drop for Taken {
    fn drop(&mut self) {
        self.share.free.add_permits(self.size);
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    const KIB: usize = 1024;

    fn room(bytes: usize) -> Room {
        Room::new(Some(bytes as i64), None)
    }

    #[test]
    fn memory_decides_where_nothing_is_given() {
        let free = |room: Room| room.produce.size;
        assert_eq!(free(Room::new(None, Some(1 << 30))), (1 << 30) / 8);
        assert_eq!(free(Room::new(Some(1 << 20), Some(1 << 30))), 1 << 19);
        let container = Room::new(None, Some(128 << 20));
        assert_eq!(container.socket_bytes, Some(128 << 10));
        for unbounded in [Room::new(Some(-1), Some(1 << 30)), Room::new(None, None)] {
            assert_eq!(
                (unbounded.request_bytes_max, unbounded.socket_bytes),
                (usize::MAX, None)
            );
            assert!(1 << 50 < free(unbounded));
        }
    }

    #[test]
    fn whoever_waits_has_its_turn_before_others() {
        let room = room(1000 * KIB);
        let (large, small) = (Wish::Produce(400 * KIB), Wish::Produce(100 * KIB));
        let first = room.try_take(large).unwrap();
        let mut second = room.take(large);
        assert!(second.as_mut().now_or_never().is_none());
        assert!(first.is_wanted());
        assert!(
            room.try_take(small).is_none(),
            "there is room, and somebody waits for it"
        );
        drop(first);
        let second = second.now_or_never().unwrap();
        assert!(!second.is_wanted());
        assert!(room.try_take(small).is_some());
    }

    #[test]
    fn what_is_larger_than_the_room_is_served_alone() {
        let room = room(1000 * KIB);
        let huge = room.try_take(Wish::Produce(9000 * KIB)).unwrap();
        assert!(room.try_take(Wish::Produce(70 * KIB)).is_none());
        assert!(
            room.try_take(Wish::Produce(10 * KIB)).is_some(),
            "small ones go on"
        );
        assert!(room.try_take(Wish::Other(20 * KIB)).is_some(), "others too");
        drop(huge);
        assert!(room.try_take(Wish::Produce(70 * KIB)).is_some());
    }

    #[test]
    fn the_more_are_silent_the_shorter_they_are_waited_for() {
        let room = room(1000 * KIB);
        (0..10).for_each(|_| room.lost_patience());
        assert_eq!(room.patience(), PATIENCE / 8);
        (0..10).for_each(|_| room.gained_patience());
        assert_eq!(room.patience(), PATIENCE);
    }

    #[test]
    fn answers_take_what_the_last_ones_took() {
        let room = room(1000 * KIB);
        let mut held = Vec::new();
        while let Some(mut taken) = room.answer().now_or_never() {
            room.answered(&mut taken, 60 * KIB);
            held.push(taken);
        }
        assert_eq!(held.len(), 4, "a quarter holds four of them");
        held.pop();
        assert!(room.answer().now_or_never().is_some());
    }
}
