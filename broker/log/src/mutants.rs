//! Mutants: deliberate defects that show that this project's checks catch them. They are compiled only with the cargo
//! feature `mutants`, and do nothing until one is selected.
//!
//! They are never part of a release, and never a way to change intended behaviour.

use std::sync::atomic::{AtomicBool, Ordering};

static DUPLICATE_SEQUENCE_ACCEPTED: AtomicBool = AtomicBool::new(false);
static PRODUCER_STATE_NOT_REBUILT: AtomicBool = AtomicBool::new(false);
static ORDERLY_STOP_KEEPS_ONE_BATCH: AtomicBool = AtomicBool::new(false);
static UNSYNCED_TRUSTED_AFTER_RESTART: AtomicBool = AtomicBool::new(false);
static FULL_DISK_IS_BROKEN: AtomicBool = AtomicBool::new(false);
static KEYS_TAKEN_FOR_ONE: AtomicBool = AtomicBool::new(false);
static TOMBSTONES_GO_AT_ONCE: AtomicBool = AtomicBool::new(false);
static LAST_BATCH_OF_PRODUCER_CLEANED: AtomicBool = AtomicBool::new(false);
static CLEANED_PAST_WATERMARK: AtomicBool = AtomicBool::new(false);
static CLEANED_SEGMENT_NOT_SYNCED: AtomicBool = AtomicBool::new(false);
static OLD_SEGMENTS_GO_FIRST: AtomicBool = AtomicBool::new(false);
static ABORTED_NOT_INDEXED_AGAIN: AtomicBool = AtomicBool::new(false);
static STABLE_PAST_OPEN_TRANSACTION: AtomicBool = AtomicBool::new(false);
static FINISHED_TRANSACTION_REOPENS: AtomicBool = AtomicBool::new(false);
static DELETED_BEFORE_COPIED: AtomicBool = AtomicBool::new(false);
static COPIED_PAST_LAST_STABLE: AtomicBool = AtomicBool::new(false);
static FENCED_OFFSETS_ACCEPTED: AtomicBool = AtomicBool::new(false);

/// Enables a mutant for the life of the process. Returns false if this crate has none of that name.
#[must_use]
pub fn select(name: &str) -> bool {
    let fault = match name {
        "duplicate_sequence_accepted" => &DUPLICATE_SEQUENCE_ACCEPTED,
        "producer_state_not_rebuilt" => &PRODUCER_STATE_NOT_REBUILT,
        "orderly_stop_keeps_one_batch" => &ORDERLY_STOP_KEEPS_ONE_BATCH,
        "unsynced_trusted_after_restart" => &UNSYNCED_TRUSTED_AFTER_RESTART,
        "full_disk_is_broken" => &FULL_DISK_IS_BROKEN,
        "keys_taken_for_one" => &KEYS_TAKEN_FOR_ONE,
        "tombstones_go_at_once" => &TOMBSTONES_GO_AT_ONCE,
        "last_batch_of_producer_cleaned" => &LAST_BATCH_OF_PRODUCER_CLEANED,
        "cleaned_past_watermark" => &CLEANED_PAST_WATERMARK,
        "cleaned_segment_not_synced" => &CLEANED_SEGMENT_NOT_SYNCED,
        "old_segments_go_first" => &OLD_SEGMENTS_GO_FIRST,
        "aborted_not_indexed_again" => &ABORTED_NOT_INDEXED_AGAIN,
        "stable_past_open_transaction" => &STABLE_PAST_OPEN_TRANSACTION,
        "finished_transaction_reopens" => &FINISHED_TRANSACTION_REOPENS,
        "fenced_offsets_accepted" => &FENCED_OFFSETS_ACCEPTED,
        "deleted_before_copied" => &DELETED_BEFORE_COPIED,
        "copied_past_last_stable" => &COPIED_PAST_LAST_STABLE,
        _ => return false,
    };
    fault.store(true, Ordering::Relaxed);
    true
}

/// A duplicate batch is appended again (breaks T-2).
pub(crate) fn duplicate_sequence_accepted() -> bool {
    DUPLICATE_SEQUENCE_ACCEPTED.load(Ordering::Relaxed)
}

/// An opened log has no state for its earlier producers (breaks L-21).
pub(crate) fn producer_state_not_rebuilt() -> bool {
    PRODUCER_STATE_NOT_REBUILT.load(Ordering::Relaxed)
}

/// A clean shutdown keeps only the last batch of each producer, although earlier ones may be resent (breaks T-10).
pub(crate) fn orderly_stop_keeps_one_batch() -> bool {
    ORDERLY_STOP_KEEPS_ONE_BATCH.load(Ordering::Relaxed)
}

/// After an unclean shutdown, readable data counts as durable although its sync may have failed (breaks L-17).
pub(crate) fn unsynced_trusted_after_restart() -> bool {
    UNSYNCED_TRUSTED_AFTER_RESTART.load(Ordering::Relaxed)
}

/// A full disk is treated as a failed disk (breaks L-55).
pub(crate) fn full_disk_is_broken() -> bool {
    FULL_DISK_IS_BROKEN.load(Ordering::Relaxed)
}

/// Keys are hashed to three bits, so that different keys supersede each other (breaks L-37).
pub(crate) fn keys_taken_for_one() -> bool {
    KEYS_TAKEN_FOR_ONE.load(Ordering::Relaxed)
}

/// The first compaction pass removes a tombstone, even if consumers have not seen it (breaks L-38).
pub(crate) fn tombstones_go_at_once() -> bool {
    TOMBSTONES_GO_AT_ONCE.load(Ordering::Relaxed)
}

/// Compaction removes a producer's last batch like any other (breaks L-40).
pub(crate) fn last_batch_of_producer_cleaned() -> bool {
    LAST_BATCH_OF_PRODUCER_CLEANED.load(Ordering::Relaxed)
}

/// Uncommitted records supersede committed ones (breaks L-35).
pub(crate) fn cleaned_past_watermark() -> bool {
    CLEANED_PAST_WATERMARK.load(Ordering::Relaxed)
}

/// A cleaned segment replaces the old ones before it is durable (breaks L-42).
pub(crate) fn cleaned_segment_not_synced() -> bool {
    CLEANED_SEGMENT_NOT_SYNCED.load(Ordering::Relaxed)
}

/// The old segments are renamed before the cleaned one is marked complete (breaks L-42).
pub(crate) fn old_segments_go_first() -> bool {
    OLD_SEGMENTS_GO_FIRST.load(Ordering::Relaxed)
}

/// Recovery empties the transaction index and does not rebuild it (breaks L-9).
pub(crate) fn aborted_not_indexed_again() -> bool {
    ABORTED_NOT_INDEXED_AGAIN.load(Ordering::Relaxed)
}

/// `read_committed` consumers can read past an open transaction (breaks F-7).
pub(crate) fn stable_past_open_transaction() -> bool {
    STABLE_PAST_OPEN_TRANSACTION.load(Ordering::Relaxed)
}

/// An old snapshot reopens a transaction whose records were deleted and whose marker was compacted (breaks L-21).
pub(crate) fn finished_transaction_reopens() -> bool {
    FINISHED_TRANSACTION_REOPENS.load(Ordering::Relaxed)
}

/// Without verification, a coordinator may append the batch of a fenced producer (breaks T-23).
pub(crate) fn fenced_offsets_accepted() -> bool {
    FENCED_OFFSETS_ACCEPTED.load(Ordering::Relaxed)
}

/// Local retention deletes segments that the object store does not have.
pub(crate) fn deleted_before_copied() -> bool {
    DELETED_BEFORE_COPIED.load(Ordering::Relaxed)
}

/// A segment with an open transaction is copied to the object store.
pub(crate) fn copied_past_last_stable() -> bool {
    COPIED_PAST_LAST_STABLE.load(Ordering::Relaxed)
}
