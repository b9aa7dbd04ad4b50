//! Randomness: one stream per concern, so that using more of one does not change the others.
//!
//! This module must not take entropy from anywhere but the seed.

use std::time::Duration;

use host::{Entropy, SeededEntropy};

/// A stream of random numbers.
#[derive(Debug)]
pub struct Rng(SeededEntropy);

impl Rng {
    /// The stream of a seed for one concern, such as `network`.
    #[must_use]
    pub fn new(seed: u64, stream: &str) -> Self {
        let mut hash = crate::digest::Digest::default();
        hash.update(&seed.to_le_bytes());
        hash.update(stream.as_bytes());
        Self(SeededEntropy::new(hash.value()))
    }

    /// A number below `end`; zero if `end` is zero.
    pub fn below(&mut self, end: u64) -> u64 {
        self.0.below(end)
    }

    /// A number from `from` to `to`, both included.
    pub fn between(&mut self, from: u64, to: u64) -> u64 {
        from + self.0.below(to - from + 1)
    }

    /// A duration from `from` to `to`, in steps of a microsecond.
    pub fn duration(&mut self, from: Duration, to: Duration) -> Duration {
        let micros = |duration: Duration| u64::try_from(duration.as_micros()).unwrap_or(u64::MAX / 2);
        Duration::from_micros(self.between(micros(from), micros(to)))
    }

    /// Returns true with a probability of `share` in 1000.
    pub fn per_mille(&mut self, share: u64) -> bool {
        self.0.below(1000) < share
    }

    /// Returns a random item.
    ///
    /// # Panics
    /// If `items` is empty.
    pub fn pick<'a, T>(&mut self, items: &'a [T]) -> &'a T {
        let index = usize::try_from(self.0.below(items.len() as u64)).expect("it is below a length");
        &items[index]
    }

    /// Any 64 bits.
    pub fn next_u64(&mut self) -> u64 {
        self.0.next_u64()
    }

    /// Any 128 bits.
    pub fn next_u128(&mut self) -> u128 {
        u128::from(self.0.next_u64()) << 64 | u128::from(self.0.next_u64())
    }
}
