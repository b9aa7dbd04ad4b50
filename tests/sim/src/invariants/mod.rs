//! Invariants that must always hold, one per file, each with its source and a synthetic history that it must reject.

mod accepted_not_redelivered;
mod acknowledgements_are_true;
mod active_is_caught_up;
mod applied_by_every_lane;
mod atomic_across_partitions;
mod balancer_is_safe;
mod best_log_elected;
mod brokers_support_features;
mod committed_is_readable;
mod committed_prefix_agrees;
mod corruption_not_replicated;
mod diskless_records_are_stored;
mod epochs_monotonic;
mod every_record_handled;
mod fenced_not_in_isr;
mod fenced_writes_nothing;
mod finished_txn_stays_closed;
mod full_disk_stays_online;
mod graceful_restarts_keep_min_isr;
mod granted_is_committed;
mod high_watermark_monotonic;
mod images_equal;
mod intact_records_are_kept;
mod invariant;
mod isr_joiner_caught_up;
mod isr_within_replicas;
mod latest_value_retained;
mod leader_after_healing;
mod leader_completeness;
mod local_deletion_is_copied;
mod losses_are_listed;
mod markers_follow_decision;
mod min_isr_enforced;
mod mirror_is_source_history;
mod newest_image;
mod no_aborted_read;
mod no_alarm;
mod no_false_loss;
mod no_orphan_after_healing;
mod no_reuse_after_rollback;
mod no_sequence_gap;
mod offline_not_in_isr;
mod offsets_monotonic;
mod one_active_owner_per_task;
mod one_holder_per_record;
mod one_leader_per_epoch;
mod one_owner_per_partition;
mod outages_are_named;
mod owners;
mod pointers_resolve;
mod promoted_mirror_has_source_state;
mod published_between_batches;
mod published_monotonic;
mod remote_commits_fenced;
mod remote_log_is_committed;
mod removal_follows_sync;
mod replay_is_image;
mod replicas_are_whole;
mod requests_get_responses;
mod responses_in_order;
mod restarted_has_acknowledged;
mod retention_respected;
mod served_is_committed;
mod served_is_intact;
mod tiering_within_limits;
mod wal_end_is_final;
mod wal_within_limits;

#[cfg(test)]
mod negative_tests;

pub use invariant::Invariant;

/// Returns every invariant in its initial state.
#[must_use]
pub fn all() -> Vec<Box<dyn Invariant>> {
    vec![
        Box::<no_reuse_after_rollback::NoReuseAfterRollback>::default(),
        Box::<one_leader_per_epoch::OneLeaderPerEpoch>::default(),
        Box::<isr_within_replicas::IsrWithinReplicas>::default(),
        Box::<fenced_not_in_isr::FencedNotInIsr>::default(),
        Box::<epochs_monotonic::EpochsMonotonic>::default(),
        Box::<images_equal::ImagesEqual>::default(),
        Box::<published_monotonic::PublishedMonotonic>::default(),
        Box::<applied_by_every_lane::AppliedByEveryLane>::default(),
        Box::<high_watermark_monotonic::HighWatermarkMonotonic>::default(),
        Box::<min_isr_enforced::MinIsrEnforced>::default(),
        Box::<committed_prefix_agrees::CommittedPrefixAgrees>::default(),
        Box::<leader_completeness::LeaderCompleteness>::default(),
        Box::<acknowledgements_are_true::AcknowledgementsAreTrue>::default(),
        Box::<isr_joiner_caught_up::IsrJoinerCaughtUp>::default(),
        Box::<responses_in_order::ResponsesInOrder>::default(),
        Box::<no_alarm::NoAlarm>::default(),
        Box::<leader_after_healing::LeaderAfterHealing>::default(),
        Box::<replay_is_image::ReplayIsImage>::default(),
        Box::<published_between_batches::PublishedBetweenBatches>::default(),
        Box::<active_is_caught_up::ActiveIsCaughtUp>::default(),
        Box::<granted_is_committed::GrantedIsCommitted>::default(),
        Box::<restarted_has_acknowledged::RestartedHasAcknowledged>::default(),
        Box::<offsets_monotonic::OffsetsMonotonic>::default(),
        Box::<corruption_not_replicated::CorruptionNotReplicated>::default(),
        Box::<committed_is_readable::CommittedIsReadable>::default(),
        Box::<offline_not_in_isr::OfflineNotInIsr>::default(),
        Box::<full_disk_stays_online::FullDiskStaysOnline>::default(),
        Box::<no_sequence_gap::NoSequenceGap>::default(),
        Box::<latest_value_retained::LatestValueRetained>::default(),
        Box::<no_aborted_read::NoAbortedRead>::default(),
        Box::<atomic_across_partitions::AtomicAcrossPartitions>::default(),
        Box::<markers_follow_decision::MarkersFollowDecision>::default(),
        Box::<brokers_support_features::BrokersSupportFeatures>::default(),
        Box::<balancer_is_safe::BalancerIsSafe>::default(),
        Box::<best_log_elected::BestLogElected>::default(),
        Box::<requests_get_responses::RequestsGetResponses>::default(),
        Box::<outages_are_named::OutagesAreNamed>::default(),
        Box::<finished_txn_stays_closed::FinishedTxnStaysClosed>::default(),
        Box::<graceful_restarts_keep_min_isr::GracefulRestartsKeepMinIsr>::default(),
        Box::<fenced_writes_nothing::FencedWritesNothing>::default(),
        Box::<one_owner_per_partition::OneOwnerPerPartition>::default(),
        Box::<one_active_owner_per_task::OneActiveOwnerPerTask>::default(),
        Box::<accepted_not_redelivered::AcceptedNotRedelivered>::default(),
        Box::<one_holder_per_record::OneHolderPerRecord>::default(),
        Box::<every_record_handled::EveryRecordHandled>::default(),
        Box::<intact_records_are_kept::IntactRecordsAreKept>::default(),
        Box::<remote_commits_fenced::RemoteCommitsFenced>::default(),
        Box::<pointers_resolve::PointersResolve>::default(),
        Box::<remote_log_is_committed::RemoteLogIsCommitted>::default(),
        Box::<local_deletion_is_copied::LocalDeletionIsCopied>::default(),
        Box::<retention_respected::RetentionRespected>::default(),
        Box::<no_orphan_after_healing::NoOrphanAfterHealing>::default(),
        Box::<tiering_within_limits::TieringWithinLimits>::default(),
        Box::<diskless_records_are_stored::DisklessRecordsAreStored>::default(),
        Box::<wal_end_is_final::WalEndIsFinal>::default(),
        Box::<wal_within_limits::WalWithinLimits>::default(),
        Box::<mirror_is_source_history::MirrorIsSourceHistory>::default(),
        Box::<promoted_mirror_has_source_state::PromotedMirrorHasSourceState>::default(),
        Box::<losses_are_listed::LossesAreListed>::default(),
        Box::<no_false_loss::NoFalseLoss>::default(),
        Box::<removal_follows_sync::RemovalFollowsSync>::default(),
        Box::<served_is_intact::ServedIsIntact>::default(),
        Box::<served_is_committed::ServedIsCommitted>::default(),
        Box::<replicas_are_whole::ReplicasAreWhole>::default(),
    ]
}
