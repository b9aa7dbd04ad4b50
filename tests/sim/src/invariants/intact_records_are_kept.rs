//! No intact committed record is deleted before its retention.
//!
//! A follower may truncate such a record only if its leader has it, or after copying it to a file. The recovery from a
//! rollback and the sweep may give up a stored record only if the pointer or a local log has its offset. Unlike the
//! invariants about acknowledged records, this one also applies after an unclean election.

use std::collections::{BTreeMap, BTreeSet};

use ids::{BrokerId, LeaderEpoch, Offset, PartitionId};
use remote_log::keys::partition_prefix;
use wire::batch::Batches;

use super::Invariant;
use super::newest_image::NewestImage;
use crate::observation::Observation;
use crate::store::{Bucket, TieringEvent};

/// Tracks the committed records, and where they are.
#[derive(Default)]
pub struct IntactRecordsAreKept {
    newest: NewestImage,
    bucket: Bucket,
    /// The last offset and the leader epoch of each committed batch.
    committed: BTreeSet<(PartitionId, Offset, LeaderEpoch)>,
    /// The log end offset with which each leader began.
    leader_ends: BTreeMap<(PartitionId, LeaderEpoch), Offset>,
    /// The highest log start offset that a replica or the pointer has had. `RetentionRespected` checks it.
    log_starts: BTreeMap<PartitionId, Offset>,
    local_starts: BTreeMap<PartitionId, BTreeMap<BrokerId, Offset>>,
    /// The objects that an operator has asked to delete, by turning tiering off.
    released: BTreeSet<String>,
}

impl IntactRecordsAreKept {
    fn check_truncation(
        &self,
        partition: PartitionId,
        leader_epoch: LeaderEpoch,
        records: &[(Offset, LeaderEpoch)],
    ) -> Result<(), String> {
        let Some(leader_end) = self.leader_ends.get(&(partition, leader_epoch)) else {
            return Ok(());
        };
        // A follower may still obey a deposed leader. The records that a successor has are not lost.
        let successors = self
            .leader_ends
            .range((partition, leader_epoch)..=(partition, LeaderEpoch(i32::MAX)));
        let leader_end = successors.map(|(_, end)| end).max().unwrap_or(leader_end);
        let is_lost = |(offset, epoch): &&(Offset, LeaderEpoch)| {
            leader_end <= offset
                && *epoch < leader_epoch
                && self.committed.contains(&(partition, *offset, *epoch))
        };
        match records.iter().find(is_lost) {
            Some((offset, _)) => Err(format!(
                "a follower truncates the committed offset {offset} of {partition}, which its leader lacks, without a copy"
            )),
            None => Ok(()),
        }
    }

    /// Checks that the records of a segment are still somewhere if the pointer does not list it.
    fn check_segment(&self, partition: PartitionId, key: &str) -> Result<(), String> {
        let image = &self.newest.image;
        // `DisklessRecordsAreStored` looks into the write-ahead logs too.
        if !key.ends_with(".segment")
            || self.released.contains(key)
            || !image.is_tiered(partition.topic)
            || image.is_diskless(partition.topic)
        {
            return Ok(());
        }
        let log = image.remote.log(partition);
        let log_start = self.log_starts.get(&partition).copied().unwrap_or_default();
        let local_starts = self
            .local_starts
            .get(&partition)
            .into_iter()
            .flat_map(BTreeMap::values);
        let local_start = local_starts.min().copied().unwrap_or(Offset(i64::MAX));
        let object = self.bucket.objects.get(key).cloned().unwrap_or_default();
        let mut offsets = Batches::new(object)
            .map_while(Result::ok)
            .map(|batch| Offset(batch.header.last_offset()));
        let is_lost = |offset: &Offset| {
            (log_start..local_start).contains(offset) && !(log.start..log.end).contains(offset)
        };
        match offsets.find(is_lost) {
            Some(offset) => Err(format!(
                "{key} is discarded, and has the only copy of offset {offset}"
            )),
            None => Ok(()),
        }
    }

    fn observe_tiering(&mut self, event: &TieringEvent) -> Result<(), String> {
        match event {
            TieringEvent::StartMoved {
                broker,
                partition,
                log_start,
                local_start,
            } => {
                self.raise_log_start(*partition, *log_start);
                self.local_starts
                    .entry(*partition)
                    .or_default()
                    .insert(*broker, *local_start);
            }
            TieringEvent::Deleted(keys) => {
                let image = &self.newest.image;
                // A request from before a rollback can arrive after it, and was decided on the lost pointer.
                let current = image
                    .remote
                    .logs
                    .keys()
                    .filter(|id| !self.newest.is_rolled_back(image, **id));
                for id in current {
                    let prefix = partition_prefix(*id);
                    let mut own = keys.iter().filter(|key| key.starts_with(&prefix));
                    own.try_for_each(|key| self.check_segment(*id, key))?;
                }
            }
            _ => {}
        }
        self.bucket.apply(event);
        Ok(())
    }

    fn raise_log_start(&mut self, partition: PartitionId, start: Offset) {
        let highest = self.log_starts.entry(partition).or_default();
        *highest = start.max(*highest);
    }
}

impl Invariant for IntactRecordsAreKept {
    fn name(&self) -> &'static str {
        "no intact committed record is deleted before its retention"
    }

    fn source(&self) -> &'static str {
        "disks.md, recovery.md"
    }

    fn is_void_after_recopy(&self) -> bool {
        true
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        if let Some(before) = self.newest.advance(observation) {
            let image = self.newest.image.clone();
            for id in image.remote.changed_since(&before.remote) {
                if before.is_tiered(id.topic) && !image.is_tiered(id.topic) {
                    self.released
                        .extend(self.bucket.keys_under(&partition_prefix(id)).cloned());
                }
                if before.is_remote_log_stale(id) && !self.newest.was_recopied(&before, id) {
                    let prefix = partition_prefix(id);
                    self.bucket
                        .keys_under(&prefix)
                        .try_for_each(|key| self.check_segment(id, key))?;
                }
                self.raise_log_start(id, image.remote.log(id).start);
            }
        }
        match observation {
            Observation::CommittedBatches {
                partition, batches, ..
            } => {
                let batches = batches
                    .iter()
                    .map(|batch| (*partition, batch.last, batch.leader_epoch));
                self.committed.extend(batches);
            }
            Observation::BecameLeader {
                partition,
                epoch,
                log_end,
                ..
            } => {
                self.leader_ends.entry((*partition, *epoch)).or_insert(*log_end);
            }
            Observation::Truncating {
                partition,
                leader_epoch,
                records,
                is_kept: false,
            } => self.check_truncation(*partition, *leader_epoch, records)?,
            Observation::Tiering(event) => self.observe_tiering(event)?,
            _ => {}
        }
        Ok(())
    }
}
