//! What must hold at every moment, one file each, with its source and a made-up history that it must reject.

mod acknowledged_below_leader;
mod active_knows_the_log;
mod answers_in_order;
mod applied_by_every_lane;
mod atomic_across_partitions;
mod best_log_elected;
mod committed_is_readable;
mod committed_prefix_agrees;
mod epochs_never_back;
mod everybody_can_read;
mod fenced_not_in_sync;
mod full_is_not_broken;
mod granted_is_committed;
mod images_equal;
mod invariant;
mod joining_holds_committed;
mod leader_after_healing;
mod members_are_replicas;
mod min_in_sync_kept;
mod newest_is_kept;
mod no_aborted_read;
mod no_alarm;
mod offline_not_in_sync;
mod offsets_never_back;
mod one_leader_an_epoch;
mod producers_go_on;
mod published_between_batches;
mod published_never_lower;
mod replay_is_image;
mod returning_holds_acknowledged;
mod rot_stays;
mod watermark_never_back;

#[cfg(test)]
mod made_up;

pub use invariant::Invariant;

/// All of them, at the beginning of a run.
#[must_use]
pub fn all() -> Vec<Box<dyn Invariant>> {
    vec![
        Box::<one_leader_an_epoch::OneLeaderPerEpoch>::default(),
        Box::<members_are_replicas::IsrWithinReplicas>::default(),
        Box::<fenced_not_in_sync::FencedNotInIsr>::default(),
        Box::<epochs_never_back::EpochsMonotonic>::default(),
        Box::<images_equal::ImagesEqual>::default(),
        Box::<published_never_lower::PublishedMonotonic>::default(),
        Box::<applied_by_every_lane::AppliedByEveryLane>::default(),
        Box::<watermark_never_back::HighWatermarkMonotonic>::default(),
        Box::<min_in_sync_kept::MinIsrEnforced>::default(),
        Box::<committed_prefix_agrees::CommittedPrefixAgrees>::default(),
        Box::<acknowledged_below_leader::LeaderCompleteness>::default(),
        Box::<joining_holds_committed::IsrJoinerCaughtUp>::default(),
        Box::<answers_in_order::ResponsesInOrder>::default(),
        Box::<no_alarm::NoAlarm>::default(),
        Box::<leader_after_healing::LeaderAfterHealing>::default(),
        Box::<replay_is_image::ReplayIsImage>::default(),
        Box::<published_between_batches::PublishedBetweenBatches>::default(),
        Box::<active_knows_the_log::ActiveIsCaughtUp>::default(),
        Box::<granted_is_committed::GrantedIsCommitted>::default(),
        Box::<returning_holds_acknowledged::RestartedHasAcknowledged>::default(),
        Box::<offsets_never_back::OffsetsMonotonic>::default(),
        Box::<rot_stays::CorruptionNotReplicated>::default(),
        Box::<committed_is_readable::CommittedIsReadable>::default(),
        Box::<offline_not_in_sync::OfflineNotInIsr>::default(),
        Box::<full_is_not_broken::FullDiskStaysOnline>::default(),
        Box::<producers_go_on::NoSequenceGap>::default(),
        Box::<newest_is_kept::LatestValueRetained>::default(),
        Box::<no_aborted_read::NoAbortedRead>::default(),
        Box::<atomic_across_partitions::AtomicAcrossPartitions>::default(),
        Box::<everybody_can_read::BrokersSupportFeatures>::default(),
        Box::<best_log_elected::BestLogElected>::default(),
    ]
}
