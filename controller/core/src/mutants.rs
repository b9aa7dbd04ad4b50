//! Mutants: deliberate bugs that prove that the checks can fail. Each important check also runs once against a
//! controller that breaks the rule that it guards. Without the cargo feature `mutants`, none can be selected and the
//! conditions are constants.

metadata::define_mutants! {
    /// A broker is trusted after an unclean shutdown (breaks R1.6).
    UncleanRestartKeepsItsPlace = "unclean_restart_keeps_its_place",
    /// An ISR change is accepted regardless of its partition epoch (breaks R3.51).
    StaleAlterPartitionAccepted = "stale_alter_partition_accepted",
    /// The broker is fenced before its leaderships move (breaks R1.32).
    FenceBeforeMovingLeaders = "fence_before_moving_leaders",
    /// A batch that the quorum rejected is proposed again (breaks a guarantee in the README).
    RefusedBatchProposedAgain = "refused_batch_proposed_again",
    /// A held reply is released by any entry that takes its position in the log (breaks a guarantee in the README).
    ParkedReplyReleasedByIndex = "parked_reply_released_by_index",
    /// A leader decides before it has applied its log (breaks a guarantee in the README).
    ActivatedBeforeTheLogIsApplied = "activated_before_the_log_is_applied",
    /// A failed log directory is removed from the registration, but its partitions are not updated (breaks R3.82).
    LostDirectoryKeepsItsReplicas = "lost_directory_keeps_its_replicas",
    /// Any live replica can be elected as if it were in the ISR (breaks R3.13).
    ElectedOutsideInSync = "elected_outside_in_sync",
    /// A reassignment completes before its new replicas are in the ISR (breaks R3.62).
    ReassignedBeforeInSync = "reassigned_before_in_sync",
    /// A reassignment removes a replica before those that stay have synced their logs.
    ReplicaRemovedBeforeSync = "replica_removed_before_sync",
    /// A cancellation removes new replicas that have counted towards `min.insync.replicas`.
    CancellationDropsCopies = "cancellation_drops_copies",
    /// A lower `min.insync.replicas` applies before the replicas have synced their logs.
    MinIsrLoweredAtOnce = "min_isr_lowered_at_once",
    /// A controller becomes a voter even if it is lagging or unresponsive (breaks R5.12).
    SilentNewcomerCounted = "silent_newcomer_counted",
    /// A level is finalised even if a registered broker does not support it (breaks R4.80).
    FinalisedPastOldBroker = "finalised_past_old_broker",
    /// A record is written even if the finalised levels do not allow it (breaks R4.89).
    WrittenBelowItsLevel = "written_below_its_level",
    /// An unclean election chooses the first replica, regardless of its log.
    UncleanTakesTheFirst = "unclean_takes_the_first",
    /// A last known leader that has crashed is elected without waiting for the other logs.
    CrashedLeaderTrusted = "crashed_leader_trusted",
    /// One witness is enough to fence a broker.
    FencesOnOneWitness = "fences_on_one_witness",
    /// Time in which the controller was paused counts against broker sessions.
    IgnoresBusyController = "ignores_busy_controller",
    /// A restart lease is granted although one in-sync replica too few remains.
    LeaseLeavesTooFew = "lease_leaves_too_few",
    /// The holders of other restart leases count as in sync.
    LeaseIgnoresHolders = "lease_ignores_holders",
    /// A broker that holds a lease shuts down without a second check.
    LeaseNotCheckedAtShutdown = "lease_not_checked_at_shutdown",
    /// Producer IDs continue where the rolled-back metadata left them.
    RollbackKeepsProducerIds = "rollback_keeps_producer_ids",
    /// Leader epochs continue where the rolled-back metadata left them.
    RollbackKeepsLeaderEpochs = "rollback_keeps_leader_epochs",
    /// Partition epochs continue where the rolled-back metadata left them.
    RollbackKeepsPartitionEpochs = "rollback_keeps_partition_epochs",
    /// Broker epochs continue where the rolled-back metadata left them.
    RollbackKeepsBrokerEpochs = "rollback_keeps_broker_epochs",
    /// The quorum stays in a term that the lost history has used.
    RollbackKeepsTerm = "rollback_keeps_term",
    /// After a rollback, the first replica leads, whatever its log holds.
    RollbackElectsAnyLog = "rollback_elects_any_log",
    /// A rollback is noticed only while the controllers' log is shorter than the broker's.
    RollbackComparesOnlyOffsets = "rollback_compares_only_offsets",
    /// A deposed leader may replace the pointer to a remote log.
    RemoteCommitIgnoresEpoch = "remote_commit_ignores_epoch",
    /// A pointer is replaced although the commit is based on an older one.
    RemoteCommitIgnoresVersion = "remote_commit_ignores_version",
    /// A flush also releases the WALs that were closed after it began.
    UnknownWalsReleased = "unknown_wals_released",
    /// A pointer is committed although it uses a pack that the collector may delete.
    PackCutoffIgnored = "pack_cutoff_ignored",
    /// A broker may trim its WAL after it was closed.
    ClosedWalTrimmed = "closed_wal_trimmed",
    /// The balancer plans as if no broker had a rack.
    BalancerIgnoresRacks = "balancer_ignores_racks",
    /// The balancer's step is applied although its partition has changed since the plan.
    BalancerTrustsItsPlan = "balancer_trusts_its_plan",
}
