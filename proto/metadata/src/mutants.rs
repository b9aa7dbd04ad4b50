//! Mutants: deliberate faults that prove that the project's checks can detect them. They are compiled only with the
//! cargo feature `mutants`, and do nothing until one is selected.
//!
//! They are never part of a release, and never a way to change intended behaviour.

use std::sync::atomic::{AtomicBool, Ordering};

static SKIPPED_CHAIN_CHECK: AtomicBool = AtomicBool::new(false);
static EPOCH_NOT_BUMPED: AtomicBool = AtomicBool::new(false);
static SNAPSHOT_WITHOUT_NEXT_OFFSET: AtomicBool = AtomicBool::new(false);

/// Enables a mutant for the life of the process. Returns false if the name is unknown.
#[must_use]
pub fn select(name: &str) -> bool {
    let fault = match name {
        "skipped_chain_check" => &SKIPPED_CHAIN_CHECK,
        "epoch_not_bumped" => &EPOCH_NOT_BUMPED,
        "snapshot_without_next_offset" => &SNAPSHOT_WITHOUT_NEXT_OFFSET,
        _ => return false,
    };
    fault.store(true, Ordering::Relaxed);
    true
}

/// Batches are applied without checking their term and base offset.
pub(crate) fn skipped_chain_check() -> bool {
    SKIPPED_CHAIN_CHECK.load(Ordering::Relaxed)
}

/// A new leader keeps the previous leader epoch.
pub(crate) fn epoch_not_bumped() -> bool {
    EPOCH_NOT_BUMPED.load(Ordering::Relaxed)
}

/// An image loaded from a snapshot counts its records instead of using the snapshot's offset.
pub(crate) fn snapshot_without_next_offset() -> bool {
    SNAPSHOT_WITHOUT_NEXT_OFFSET.load(Ordering::Relaxed)
}
