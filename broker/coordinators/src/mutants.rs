//! Mutants: deliberate bugs that prove that the checks can fail. None can be selected without the cargo feature `mutants`.

metadata::define_mutants! {
    /// A new group coordinator loads its log only up to the high watermark (breaks BC-005).
    OffsetsLoadedToWatermark = "offsets_loaded_to_watermark",
    /// A new group coordinator skips the committed offsets in its log (breaks BC-005).
    OffsetsNotLoaded = "offsets_not_loaded",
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
    /// The offsets of an aborted transaction take effect (breaks G-49).
    AbortedOffsetsCount = "aborted_offsets_count",
    /// A group coordinator ignores the failure of a write that is queued behind another, and never responds (breaks G-2).
    FailedWriteStaysQueued = "failed_write_stays_queued",
    /// A member of a consumer group gets a partition that another member still owns (breaks G-35).
    PartitionAssignedBeforeRelease = "partition_assigned_before_release",
    /// A partition counts as released as soon as its owner is instructed to revoke it (breaks G-35).
    RevocationNotAwaited = "revocation_not_awaited",
    /// A member of a consumer group gets its assignment before the record is committed (breaks G-2).
    AssignmentSentBeforeCommit = "assignment_sent_before_commit",
    /// A partition leader confirms an acknowledgement before the share coordinator has stored it (breaks H-12).
    AcknowledgedBeforeStored = "acknowledged_before_stored",
    /// A share coordinator responds before its record is committed (breaks H-12).
    ShareStateConfirmedBeforeCommit = "share_state_confirmed_before_commit",
    /// A share coordinator accepts writes from a deposed partition leader (breaks H-12).
    ShareLeaderNotFenced = "share_leader_not_fenced",
    /// A partition leader delivers records without a lease (breaks H-12).
    ShareLeaseIgnored = "share_lease_ignored",
    /// A new share coordinator loads only the snapshots (breaks H-13).
    ShareUpdatesNotLoaded = "share_updates_not_loaded",
    /// A share coordinator prunes its log without a new snapshot of the idle share partitions (breaks H-13).
    IdleShareStatePruned = "idle_share_state_pruned",
    /// The timeout of one acquisition lock ends all locks of its share partition (breaks H-4).
    ShareLocksExpireTogether = "share_locks_expire_together",
    /// A member of a streams group gets an active task that another member still runs (breaks Z-6).
    TaskAssignedBeforeRelease = "task_assigned_before_release",
    /// A task counts as released as soon as its member is instructed to revoke it (breaks Z-6).
    TaskRevocationNotAwaited = "task_revocation_not_awaited",
}
