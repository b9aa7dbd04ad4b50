//! Mutants: deliberate defects that show that this project's checks catch them. They are compiled only with the cargo
//! feature `mutants`, and do nothing until one is selected.
//!
//! They are never part of a release, and never a way to change intended behaviour.

use std::sync::OnceLock;

static SELECTED: OnceLock<&str> = OnceLock::new();

/// Defines `select`, and for each mutant a function that returns true if it is selected.
macro_rules! mutants {
    ($($(#[$about:meta])* $name:ident,)+) => {
        /// Enables a mutant for the life of the process. Returns false if this crate has none of that name.
        #[must_use]
        pub fn select(name: &str) -> bool {
            let known = [$(stringify!($name)),+].into_iter().find(|known| *known == name);
            known.is_some_and(|known| *SELECTED.get_or_init(|| known) == known)
        }

        $(
            $(#[$about])*
            pub(crate) fn $name() -> bool {
                SELECTED.get() == Some(&stringify!($name))
            }
        )+
    };
}

mutants! {
    /// Bytes from the disk are sent to readers unchecked.
    reads_not_verified,
    /// A repair does not index the aborted transactions of its new segments.
    repair_forgets_aborts,
    /// A duplicate batch is appended again (breaks T-2).
    duplicate_sequence_accepted,
    /// An opened log has no state for its earlier producers (breaks L-21).
    producer_state_not_rebuilt,
    /// A clean shutdown keeps only the last batch of each producer, although earlier ones may be resent (breaks T-10).
    orderly_stop_keeps_one_batch,
    /// After an unclean shutdown, readable data counts as durable although its sync may have failed (breaks L-17).
    unsynced_trusted_after_restart,
    /// Appends are acknowledged after the write to the journal, without its sync.
    journal_not_synced,
    /// A full disk is treated as a failed disk (breaks L-55).
    full_disk_is_broken,
    /// Keys are hashed to three bits, so that different keys supersede each other (breaks L-37).
    keys_taken_for_one,
    /// The first compaction pass removes a tombstone, even if consumers have not seen it (breaks L-38).
    tombstones_go_at_once,
    /// Compaction removes a producer's last batch like any other (breaks L-40).
    last_batch_of_producer_cleaned,
    /// Uncommitted records supersede committed ones (breaks L-35).
    cleaned_past_watermark,
    /// A cleaned segment replaces the old ones before it is durable (breaks L-42).
    cleaned_segment_not_synced,
    /// The old segments are renamed before the cleaned one is marked complete (breaks L-42).
    old_segments_go_first,
    /// Recovery empties the transaction index and does not rebuild it (breaks L-9).
    aborted_not_indexed_again,
    /// `read_committed` consumers can read past an open transaction (breaks F-7).
    stable_past_open_transaction,
    /// An old snapshot reopens a transaction whose records were deleted and whose marker was compacted (breaks L-21).
    finished_transaction_reopens,
    /// Without verification, a coordinator may append the batch of a fenced producer (breaks T-23).
    fenced_offsets_accepted,
    /// Local retention deletes segments that the object store does not have.
    deleted_before_copied,
    /// A segment with an open transaction is copied to the object store.
    copied_past_last_stable,
    /// Retention believes the last entry of a time index.
    time_index_not_confirmed,
    /// A start believes the checkpoints of a log directory.
    checkpoints_not_verified,
    /// A start takes missing first segments for a raised log start offset, and does not look for others.
    missing_segments_unnoticed,
}
