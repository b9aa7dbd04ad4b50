//! Mutants: deliberate bugs that prove that the checks can fail. None can be selected without the cargo feature `mutants`.

metadata::define_mutants! {
    /// An object is deleted while the newest metadata copy in the store still names it.
    DeletedBeforeMetadataCopy = "deleted_before_metadata_copy",
    /// A sweep deletes objects that a later commit can name.
    SweepDeletesNewerObjects = "sweep_deletes_newer_objects",
    /// A new leader does not look for orphans.
    OrphansNotSwept = "orphans_not_swept",
    /// Segments that are in both tiers count twice towards `retention.bytes`.
    RetentionCountsTwice = "retention_counts_twice",
    /// A remote read reports no aborted transactions.
    RemoteAbortsOmitted = "remote_aborts_omitted",
    /// A replica leads although its log does not continue the remote log.
    LeaderIgnoresRemoteLog = "leader_ignores_remote_log",
    /// A takeover reads a WAL without sealing it.
    WalNotSealed = "wal_not_sealed",
    /// A takeover assumes that its seal was written, although the writer was faster.
    SealNotChecked = "seal_not_checked",
    /// A takeover reads the objects after a seal.
    ReadPastSeal = "read_past_seal",
    /// The writer overwrites a seal.
    UnconditionalWalWrite = "unconditional_wal_write",
    /// The writer takes a seal for its own object.
    SealTakenAsOwn = "seal_taken_as_own",
    /// An object is confirmed before an earlier one is stored.
    ConfirmedOutOfOrder = "confirmed_out_of_order",
    /// Unconfirmed records are not written again after their WAL was closed.
    NotWrittenAgain = "not_written_again",
    /// A leader hands a partition over before its last records are confirmed.
    HandedOverEarly = "handed_over_early",
    /// A leader keeps its local log in a new leader epoch.
    LogKeptAcrossEpochs = "log_kept_across_epochs",
    /// The collector deletes seals.
    SealsDeleted = "seals_deleted",
    /// The collector deletes WAL objects that the newest metadata copy still needs.
    WalDeletedBeforeMetadataCopy = "wal_deleted_before_metadata_copy",
    /// The recovery from a rollback does not look for manifests in packs.
    PackedManifestsIgnored = "packed_manifests_ignored",
    /// A leader takes its remote log for empty after a rollback.
    RecoveryIgnoresSegments = "recovery_ignores_segments",
    /// A merged segment lists no aborted transactions.
    MergeOmitsAborts = "merge_omits_aborts",
}
