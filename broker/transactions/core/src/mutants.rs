//! Mutants: deliberate bugs that prove that the checks can fail. None can be selected without the cargo feature `mutants`.

metadata::define_mutants! {
    /// Markers are sent before the Prepare record is committed (breaks T-25).
    MarkersBeforeDecision = "markers_before_decision",
    /// A new transaction coordinator completes prepared transactions without sending their markers (breaks T-34).
    PreparedCompletedUnmarked = "prepared_completed_unmarked",
    /// A marker that could not be written is not sent again (breaks T-29).
    FailedMarkerCountsAsWritten = "failed_marker_counts_as_written",
    /// The coordinator aborts a transaction without bumping the producer's epoch (breaks T-30).
    FenceKeepsEpoch = "fence_keeps_epoch",
    /// A transaction coordinator responds before its record is committed (breaks T-25).
    TransactionAnsweredBeforeWritten = "transaction_answered_before_written",
}
