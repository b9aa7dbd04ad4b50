//! Mutants: deliberate bugs that prove that the checks can fail. None can be selected without the cargo feature `mutants`.

metadata::define_mutants! {
    /// A new group coordinator skips the committed offsets in its log (breaks BC-005).
    OffsetsNotLoaded = "offsets_not_loaded",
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
    /// A member of a streams group gets an active task that another member still runs (breaks Z-6).
    TaskAssignedBeforeRelease = "task_assigned_before_release",
    /// A task counts as released as soon as its member is instructed to revoke it (breaks Z-6).
    TaskRevocationNotAwaited = "task_revocation_not_awaited",
}
