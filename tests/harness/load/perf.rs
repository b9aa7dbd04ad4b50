//! Reproduces the records of `kafka-producer-perf-test`, which generates capital letters from Java's `SplittableRandom`
//! with seed 0, so that a reader can verify every byte.

use std::collections::{BTreeMap, HashMap};
use std::hash::{DefaultHasher, Hash, Hasher};

use anyhow::{Context, Result, ensure};

/// The state increment for each generated number.
const GAMMA: u64 = 0x9e37_79b9_7f4a_7c15;

/// Java's `SplittableRandom`, as far as `nextInt(26)` needs it.
struct Letters(u64);

impl Letters {
    fn next_32(&mut self) -> u32 {
        self.0 = self.0.wrapping_add(GAMMA);
        let mixed = (self.0 ^ (self.0 >> 33)).wrapping_mul(0x62a9_d9ed_7997_05f5);
        ((mixed ^ (mixed >> 28)).wrapping_mul(0xcb24_d0a5_c88c_35b3) >> 32) as u32
    }

    fn letter(&mut self) -> u8 {
        // Reject values from the incomplete last range of 31 bits, which would favor the first letters.
        loop {
            let random = self.next_32() >> 1;
            if random - random % 26 <= (1 << 31) - 26 {
                return b'A' + (random % 26) as u8;
            }
        }
    }
}

/// Returns the payloads in order, each `size` bytes long.
pub fn payloads(size: usize) -> impl Iterator<Item = Vec<u8>> {
    let mut letters = Letters(0);
    std::iter::repeat_with(move || (0..size).map(|_| letters.letter()).collect())
}

/// Tracks which of the expected records have been read.
pub struct PayloadVerifier {
    pending: HashMap<(u64, u64), u32>,
    last_index: BTreeMap<i32, u32>,
    read: usize,
}

fn digest(payload: &[u8]) -> (u64, u64) {
    let mut one = DefaultHasher::new();
    payload.hash(&mut one);
    let mut other = DefaultHasher::new();
    (payload, one.finish()).hash(&mut other);
    (one.finish(), other.finish())
}

impl PayloadVerifier {
    /// The first `count` payloads of `size` bytes, none read yet.
    pub fn new(count: u32, size: usize) -> PayloadVerifier {
        let pending = payloads(size)
            .zip(0..count)
            .map(|(payload, index)| (digest(&payload), index));
        PayloadVerifier {
            pending: pending.collect(),
            last_index: BTreeMap::new(),
            read: 0,
        }
    }

    /// Checks a record from `partition`: it must be expected, unread, and sent after the previous one.
    pub fn read(&mut self, partition: i32, payload: &[u8]) -> Result<()> {
        let index = self.pending.remove(&digest(payload));
        let index =
            index.with_context(|| format!("record {} of {partition}: never sent, or twice", self.read))?;
        let before = self.last_index.insert(partition, index);
        ensure!(
            before.is_none_or(|before| before < index),
            "{index} after {before:?} in {partition}"
        );
        self.read += 1;
        Ok(())
    }

    /// Fails unless every record has been read, and returns the count.
    pub fn finish(self) -> Result<usize> {
        ensure!(
            self.pending.is_empty(),
            "{} records were not read",
            self.pending.len()
        );
        Ok(self.read)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn verifier_requires_every_record_once_and_in_order() {
        let all: Vec<Vec<u8>> = payloads(16).take(3).collect();
        let mut ledger = PayloadVerifier::new(3, 16);
        ledger.read(0, &all[0]).unwrap();
        ledger.read(1, &all[2]).unwrap();
        assert!(ledger.read(0, &all[0]).is_err(), "read twice");
        assert!(ledger.read(1, &all[1]).is_err(), "out of order");
        assert!(ledger.read(0, b"never sent").is_err());
        assert!(PayloadVerifier::new(3, 16).finish().is_err());
    }
}
