//! One random stream per concern, so that a change to one does not affect the others.

use host::{Entropy, SeededEntropy};

/// Faults.
pub const FAULTS: u64 = 1;
/// The randomness within a process.
pub const PROCESS: u64 = 2;
/// Load.
pub const LOAD: u64 = 3;
/// The network.
pub const NETWORK: u64 = 4;
/// The operating system's randomness.
pub const MACHINE: u64 = 5;

/// Returns the seed of a stream.
pub fn seed_for(seed: u64, concern: u64, number: u64) -> u64 {
    let mixed = SeededEntropy::new(seed).next_u64() ^ SeededEntropy::new(concern << 56 ^ number).next_u64();
    SeededEntropy::new(mixed).next_u64()
}
