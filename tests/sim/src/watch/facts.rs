//! Derives the facts of the timeline from what the lanes, the coordinators and the leaders of remote logs do.

use broker_core::replica::{Replica, Role};
use broker_partitions::event::{Event, MirrorWrite};
use broker_partitions::fetched_data::{FetchedData, FollowerOp};
use broker_partitions::lane::Lane;
use broker_partitions::observer::Change;
use bytes::Bytes;
use coordinator_core::{Effect, Reply};
use ids::{Offset, PartitionId};
use local_log::{AppendOutcome, Log};
use metadata::image::Image;
use metadata::remote_log::RemoteChange;
use remote_log::{LeaderStep, StoreRequest};
use wire::batch::{Batches, EndTxnMarker};

use super::watcher::Watcher;
use crate::timeline::Fact;

impl Watcher {
    /// Notes an event that the lane is about to handle.
    pub fn note_event(&self, lane: &Lane, event: &Event) {
        match event {
            Event::Fetched(fetched) => self.note_fetched(lane, fetched),
            Event::Mirror(partition, _, MirrorWrite::Append(from, batches, _)) => {
                self.note_copied(*partition, *from, batches)
            }
            Event::Synced(partition, Ok(_)) => self.ports.note_replica(Fact::LogSynced, *partition),
            Event::CollectCleanable(_) => self.ports.note(Fact::CleanerChecked),
            Event::CollectCheckpoints(_) | Event::Close(_) => self.ports.note(Fact::CheckpointCollected),
            Event::Metadata { image, .. } => self.note_removals(lane, image),
            _ => {}
        }
    }

    fn note_fetched(&self, lane: &Lane, fetched: &FetchedData) {
        let partition = fetched.partition;
        let Some(local) = lane.get(partition) else {
            return;
        };
        match &fetched.op {
            FollowerOp::Append {
                from,
                batches,
                high_watermark,
                ..
            } => {
                if !batches.is_empty() {
                    self.ports.note_replica(Fact::Replicated, partition);
                    self.note_copied(partition, *from, batches);
                }
                if high_watermark.0 > local.log().bounds().high_watermark {
                    self.ports.note_replica(Fact::HighWatermarkFetched, partition);
                }
            }
            FollowerOp::Restart(_) => self.ports.note_replica(Fact::RestartedAtLogStart, partition),
            FollowerOp::Truncate(_) | FollowerOp::RestartFromRemote(_) => {}
        }
    }

    fn note_copied(&self, partition: PartitionId, from: Offset, batches: &Bytes) {
        let mut next = from.0;
        for batch in Batches::new(batches.clone()).map_while(Result::ok) {
            if batch.header.base_offset > next {
                self.ports.note_replica(Fact::GapCopied, partition);
            }
            if batch.header.record_count == 0 {
                self.ports.note_replica(Fact::EmptyBatchCopied, partition);
            }
            if EndTxnMarker::from_batch(&batch).is_some_and(|marker| !marker.committed) {
                self.ports.note_replica(Fact::AbortReplicated, partition);
            }
            next = batch.header.last_offset() + 1;
        }
    }

    fn note_removals(&self, lane: &Lane, image: &Image) {
        for local in lane.partitions() {
            let partition = local.replica().partition();
            if image.partition(partition).is_none()
                && matches!(local.replica().role(), Role::Leader(_))
                && local.log().synced_end() < local.log().log_end()
            {
                self.ports.note_replica(Fact::RemovedBeforeSync, partition);
            }
        }
    }

    pub(super) fn note_change(&self, replica: &Replica, log: &Log, change: &Change<'_>) {
        let partition = replica.partition();
        let note = |fact| self.ports.note_replica(fact, partition);
        match change {
            Change::Appended(_, appended) if appended.outcome == AppendOutcome::Duplicate => {
                note(Fact::DuplicateFound)
            }
            Change::Appended(_, appended) => {
                if appended.first_offset > Offset::ZERO && appended.first_offset == log.recovery_point() {
                    note(Fact::AppendedAtRecoveryPoint);
                }
                let epoch = replica.assignment().state.leader_epoch;
                if self
                    .image()
                    .partition(partition)
                    .is_some_and(|state| state.leader_epoch > epoch)
                {
                    note(Fact::AppendedAfterEpochEnd);
                }
            }
            Change::Truncating { from, .. } if *from < log.log_end() => note(Fact::Truncated),
            Change::SyncFailed => note(Fact::LogSyncFailed),
            _ => {}
        }
    }

    pub(super) fn note_effects(&self, partition: PartitionId, effects: &[Effect]) {
        let note = |fact| self.ports.note_replica(fact, partition);
        for effect in effects {
            match effect {
                Effect::ChangeShareState(_) => note(Fact::ShareStateRequested),
                Effect::Reply(
                    _,
                    Reply::Group(groups_core::Reply::ShareHeartbeat(Err(groups_core::Refusal::WriteFailed(
                        _,
                    )))),
                ) => note(Fact::ShareHeartbeatFailed),
                _ => {}
            }
        }
    }

    pub(super) fn note_leader_step(&self, partition: PartitionId, step: &LeaderStep) {
        let Some(handle) = self.node().partitions.get(partition) else {
            return;
        };
        let image = self.image();
        let known_end = handle
            .log
            .bounds()
            .high_watermark
            .max(image.remote.log(partition).start);
        let fact = match step {
            LeaderStep::Store(StoreRequest::List { after: None, .. })
                if image.is_remote_log_stale(partition) =>
            {
                Fact::RecoveryStarted
            }
            LeaderStep::Commit(RemoteChange::Log { log, .. }) if log.start > known_end => {
                Fact::ExpiredAboveHighWatermark
            }
            _ => return,
        };
        self.ports.note_replica(fact, partition);
    }
}
