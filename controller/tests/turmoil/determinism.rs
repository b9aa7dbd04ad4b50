//! Controls every source of nondeterminism in the simulation.
//!
//! | Source | Control |
//! |---|---|
//! | election timeouts | openraft's runtime uses a seed that `RaftNode::start` takes from `host::Entropy` |
//! | IDs generated at bootstrap | the same seeded `host::Entropy` |
//! | wake order of tokio `watch` receivers, `tokio::select!` without `biased`, the standard library's hash order | all three start from `RandomState` and so from `getrandom(2)`, which this file overrides; each run has its own process, because tokio counts its runtimes |
//! | message latency and loss, host order | turmoil's seed |
//! | disk latency, faults, load | one seeded stream each |
//! | threads | none: the store's writer is a task, and snapshots are written inline to an in-memory disk |
//! | time | tokio's clock, paused and advanced by turmoil; the driver's clock reads it |
#![allow(
    unsafe_code,
    reason = "the standard library leaves this symbol to be interposed; there is no other way in"
)]

use std::cell::Cell;

use host::{Entropy, SeededEntropy};

thread_local! {
    static SEED: Cell<u64> = const { Cell::new(1) };
}

/// Seeds the random bytes that this thread gets from `getrandom`.
pub fn set_seed(seed: u64) {
    SEED.set(seed);
}

/// Overrides the C library's function, with which the standard library seeds its hash maps.
///
/// # Safety
/// As for `getrandom(2)`: `buffer` must be valid for `length` bytes.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn getrandom(buffer: *mut u8, length: usize, _flags: u32) -> isize {
    let seed = SEED.get();
    SEED.set(seed.wrapping_add(1));
    // SAFETY: the caller guarantees that `buffer` is valid for `length` bytes, as for the system call.
    let into = unsafe { std::slice::from_raw_parts_mut(buffer, length) };
    SeededEntropy::new(seed).fill(into);
    isize::try_from(length).unwrap_or(isize::MAX)
}
