//! A deterministic random number generator. The seed is passed in as part of a command.
//!
//! Suitable for placement and IDs, never for secrets.

/// A SplitMix64 generator that mixes in both halves of its seed.
#[derive(Clone, Debug)]
pub struct SeededRng {
    low: u64,
    high: u64,
}

impl SeededRng {
    /// Creates a generator from a seed.
    #[must_use]
    pub fn from_seed(seed: u128) -> Self {
        let bytes = seed.to_le_bytes();
        let (low, high) = bytes.split_at(8);
        let half = |bytes: &[u8]| {
            u64::from_le_bytes(bytes.try_into().expect("each half of the seed must be 8 bytes"))
        };
        Self {
            low: half(low),
            high: half(high),
        }
    }

    /// Returns 64 random bits. Two generators run side by side, so that both halves of the seed are used.
    pub fn next_u64(&mut self) -> u64 {
        self.low = self.low.wrapping_add(0x9E37_79B9_7F4A_7C15);
        self.high = self.high.wrapping_add(0xD1B5_4A32_D192_ED03);
        mix(self.low) ^ mix(self.high).rotate_left(32)
    }

    /// Returns 128 random bits.
    pub fn next_u128(&mut self) -> u128 {
        (u128::from(self.next_u64()) << 64) | u128::from(self.next_u64())
    }

    /// Returns a number below `end`, which must not be zero.
    pub fn below(&mut self, end: usize) -> usize {
        assert!(end > 0, "the upper bound must be positive");
        let end = u128::try_from(end).expect("a usize must fit in a u128");
        let scaled = (u128::from(self.next_u64()) * end) >> 64;
        usize::try_from(scaled).expect("the result must be below a usize bound")
    }

    /// Shuffles the items uniformly.
    pub fn shuffle<T>(&mut self, items: &mut [T]) {
        for last in (1..items.len()).rev() {
            let other = self.below(last + 1);
            items.swap(last, other);
        }
    }
}

fn mix(state: u64) -> u64 {
    let state = (state ^ (state >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    let state = (state ^ (state >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    state ^ (state >> 31)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rng_is_deterministic_and_uses_both_halves_of_the_seed() {
        let first = |seed| SeededRng::from_seed(seed).next_u64();
        assert_eq!(first(7), first(7));
        assert_ne!(first(7), first(8));
        assert_ne!(first(7), first(7 | 1 << 64));
    }

    #[test]
    fn a_shuffle_keeps_every_item() {
        let mut items: Vec<u32> = (0..20).collect();
        SeededRng::from_seed(1).shuffle(&mut items);
        let mut sorted = items.clone();
        sorted.sort_unstable();
        assert_eq!(sorted, (0..20).collect::<Vec<u32>>());
        assert_ne!(items, sorted);
    }
}
