//! Delays the writeback of appended chunks. A burst then runs at the speed of memory, and a sustained load is still written
//! at its own pace, before the kernel would write it all at once. Appends would stall meanwhile: on ext4, they need a lock that
//! writeback holds while it waits for the busy disk.

use std::collections::VecDeque;
use std::time::Duration;

use ids::Moment;

/// The delay of a moderate load. Its dirty pages stay far below the kernel's threshold, even if other programs add theirs.
const DELAY: Duration = Duration::from_secs(2);
/// The delay of a burst, which is less than Linux's default `vm.dirty_expire_centisecs`.
const BURST_DELAY: Duration = Duration::from_secs(20);
/// A load is a burst while its chunks within `DELAY` exceed the size limit divided by this.
const BURST_DIVISOR: u64 = 12;
/// More than one, so that a backlog shrinks, but slowly.
const RELEASED_PER_CHUNK_MAX: usize = 2;

/// The chunks of one log directory whose writeback has not started, oldest first.
pub(crate) struct WritebackDelay<T> {
    waiting: VecDeque<Waiting<T>>,
    size_bytes: u64,
    size_bytes_max: u64,
}

struct Waiting<T> {
    chunk: T,
    size_bytes: u64,
    since: Moment,
}

impl<T> WritebackDelay<T> {
    /// Creates a queue that holds back up to `size_bytes_max`.
    pub fn new(size_bytes_max: u64) -> Self {
        Self {
            waiting: VecDeque::new(),
            size_bytes: 0,
            size_bytes_max,
        }
    }

    /// Adds a chunk, and returns those to write now. Without further appends, the sync of an idle log writes the rest.
    pub fn push(&mut self, chunk: T, size_bytes: u64, now: Moment) -> Vec<T> {
        self.size_bytes += size_bytes;
        self.waiting.push_back(Waiting {
            chunk,
            size_bytes,
            since: now,
        });
        let delay = if self.is_burst(now) { BURST_DELAY } else { DELAY };
        let mut due = Vec::new();
        while let Some(oldest) = self.waiting.pop_front_if(|oldest| {
            let is_old = now.since(oldest.since) >= delay && due.len() < RELEASED_PER_CHUNK_MAX;
            is_old || self.size_bytes > self.size_bytes_max
        }) {
            self.size_bytes -= oldest.size_bytes;
            due.push(oldest.chunk);
        }
        due
    }

    fn is_burst(&self, now: Moment) -> bool {
        let newest_first = self.waiting.iter().rev();
        let recent = newest_first.take_while(|waiting| now.since(waiting.since) <= DELAY);
        recent.map(|waiting| waiting.size_bytes).sum::<u64>() > self.size_bytes_max / BURST_DIVISOR
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn second(number: u64) -> Moment {
        Moment::from_start(Duration::from_secs(number))
    }

    #[test]
    fn chunks_wait_until_the_size_limit_is_exceeded() {
        let mut delay = WritebackDelay::new(30);
        for chunk in 0..3 {
            assert_eq!(delay.push(chunk, 10, second(0)), [0; 0]);
        }
        assert_eq!(delay.push(3, 10, second(0)), [0]);
        assert_eq!(delay.push(4, 25, second(0)), [1, 2, 3]);
    }

    /// Regression: the chunks of three brokers on one machine waited until the kernel wrote them all at once.
    #[test]
    fn a_moderate_load_is_written_soon_and_a_burst_is_not() {
        let first_write = |chunk_bytes| {
            let mut delay = WritebackDelay::new(12_000);
            (0..).find(|at| !delay.push((), chunk_bytes, second(*at)).is_empty())
        };

        assert_eq!([300, 400].map(first_write), [Some(2), Some(20)]);
    }

    /// Regression: the chunks that waited made every later load count as a burst.
    #[test]
    fn a_moderate_load_after_a_burst_is_written_soon_again() {
        let mut delay = WritebackDelay::new(12_000);
        delay.push(0, 2_000, second(0));
        let due = (1..=10).map(|at| delay.push(at, 300, second(at)));

        assert_eq!(due.last(), Some(vec![8]));
    }

    #[test]
    fn old_chunks_are_released_a_few_at_a_time() {
        let mut delay = WritebackDelay::new(100);
        for chunk in 0..3 {
            assert_eq!(delay.push(chunk, 10, second(chunk)), [0_u64; 0]);
        }
        assert_eq!(delay.push(3, 10, second(25)), [0, 1]);
        assert_eq!(delay.push(4, 10, second(26)), [2]);
    }
}
