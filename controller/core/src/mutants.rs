//! Planted defects. A check that cannot fail is a defect itself, so each important check is also run once against a
//! controller that breaks the rule it guards. Without the cargo feature `mutants` nothing can be selected and the
//! questions are constants.

metadata::define_mutants! {
    /// A broker that comes back without a clean stop is trusted like one with it (breaks R1.6).
    UncleanRestartKeepsItsPlace = "unclean_restart_keeps_its_place",
    /// A wish for an in-sync set counts whatever state it was made on (breaks R3.51).
    StaleAlterPartitionAccepted = "stale_alter_partition_accepted",
    /// The fence comes before the leaderships move (breaks R1.32).
    FenceBeforeMovingLeaders = "fence_before_moving_leaders",
    /// A batch that the quorum refused is proposed once more (breaks a promise of the README).
    RefusedBatchProposedAgain = "refused_batch_proposed_again",
    /// A parked reply goes out with whatever entry takes its place in the log (breaks a promise of the README).
    ParkedReplyReleasedByIndex = "parked_reply_released_by_index",
    /// A leader decides before it has applied what was in its log (breaks a promise of the README).
    ActivatedBeforeTheLogIsApplied = "activated_before_the_log_is_applied",
    /// A log directory that failed is taken off the registration, and its partitions are left as they are (breaks R3.82).
    LostDirectoryKeepsItsReplicas = "lost_directory_keeps_its_replicas",
    /// Any live replica may be elected as if it were in sync (breaks R3.13).
    ElectedOutsideInSync = "elected_outside_in_sync",
    /// A reassignment ends as if its new replicas were in sync (breaks R3.62).
    ReassignedBeforeInSync = "reassigned_before_in_sync",
    /// A controller gets its vote whether it has caught up and answers or not (breaks R5.12).
    SilentNewcomerCounted = "silent_newcomer_counted",
    /// A level is finalised whatever the registered brokers run (breaks R4.80).
    FinalisedPastOldBroker = "finalised_past_old_broker",
    /// A record is written whatever the finalised levels are (breaks R4.89).
    WrittenBelowItsLevel = "written_below_its_level",
    /// An unclean election takes the first replica, whatever its log holds.
    UncleanTakesTheFirst = "unclean_takes_the_first",
    /// The word of one broker is enough to fence another.
    FencesOnOneWitness = "fences_on_one_witness",
    /// Time in which the controller could not listen counts as the silence of brokers.
    IgnoresBusyController = "ignores_busy_controller",
}
