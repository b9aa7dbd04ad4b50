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
}
