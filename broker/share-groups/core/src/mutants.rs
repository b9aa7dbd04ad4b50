//! Mutants: deliberate bugs that prove that the checks can fail. None can be selected without the cargo feature `mutants`.

metadata::define_mutants! {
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
}
