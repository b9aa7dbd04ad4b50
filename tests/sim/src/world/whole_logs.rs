//! Reads logs across both tiers for the final checks.

use std::ops::Range;

use bytes::Bytes;
use ids::{Offset, PartitionId};
use local_log::{BatchBuffer, FirstBatch, Log};
use remote_log::format::{SegmentEntry, SegmentIndex};
use share_groups_core::LogBatches;
use wire::batch::{Batch, Batches};

use super::World;
use crate::client::{ConsumedRecord, Consumer};
use crate::watch;

impl World {
    /// Returns the segments of a partition's remote log, each with its object.
    fn remote_segments(&self, id: PartitionId) -> Vec<(SegmentEntry, Bytes)> {
        let resolved = self
            .tiering
            .store
            .bucket
            .resolve(id, &self.latest_image.remote.log(id));
        resolved.unwrap_or_default().segments
    }

    /// Returns the offset from which no replica of a tiered partition has deleted anything. It is zero for other partitions.
    pub(super) fn retained_from(&self, id: PartitionId) -> Offset {
        self.tiering.deleted_below.get(&id).copied().unwrap_or_default()
    }

    /// Returns the retained batches of a remote log that start below `end`.
    pub(super) fn remote_batches(&self, id: PartitionId, end: Offset) -> Vec<Batch> {
        let segments = self.remote_segments(id).into_iter();
        let batches = segments.flat_map(|(entry, object)| {
            Batches::new(object.slice(..entry.summary.size_bytes as usize)).map_while(Result::ok)
        });
        batches
            .filter(|batch| {
                self.retained_from(id).0 <= batch.header.last_offset() && batch.header.base_offset < end.0
            })
            .collect()
    }

    /// Returns the retained batches that a replica serves, up to the first that it cannot read.
    pub(super) fn served_batches(&self, id: PartitionId, log: &Log) -> Vec<Batch> {
        let view = log.view();
        let mut batches = self.remote_batches(id, view.local_start());
        let mut from = view.local_start().max(self.retained_from(id));
        // A log start offset within a batch makes that batch both remote and local.
        batches.pop_if(|last| from.0 <= last.header.last_offset());
        while let Ok(Some(slice)) = view.read(from, log.bounds().high_watermark, u32::MAX, FirstBatch::Always)
            && let Ok(bytes) = slice.read()
        {
            batches.extend(Batches::new(bytes.into()).map_while(Result::ok));
            match batches
                .last()
                .map(|last| Offset(last.header.last_offset()).next())
            {
                Some(next) if from < next => from = next,
                _ => break,
            }
        }
        batches
    }

    /// Lists the first batches of `offsets` for the share group, from the tier that has them.
    pub(super) fn list_stored_batches(
        &self,
        id: PartitionId,
        log: &Log,
        offsets: Range<Offset>,
    ) -> Option<LogBatches> {
        if log.view().local_start() <= offsets.start {
            return watch::list_batches(&log.view(), offsets, i64::MAX);
        }
        let mut buffer = None;
        let mut aborted = Vec::new();
        for (entry, object) in self.remote_segments(id) {
            let index = entry.index_range().start as usize..entry.index_range().end as usize;
            let batches = BatchBuffer(object.slice(..index.start));
            let first = batches
                .headers()
                .find(|(_, header)| offsets.start.0 <= header.last_offset());
            buffer = buffer.or(first.map(|(position, _)| BatchBuffer(batches.0.slice(position..))));
            // A diskless segment does not list the transactions that were aborted after its flush.
            aborted.extend(SegmentIndex::decode(&object[index]).ok()?.aborted);
        }
        aborted.sort_by_key(|transaction| transaction.last_offset);
        aborted.dedup();
        Some(watch::list_remote_batches(&buffer?, &aborted, offsets, i64::MAX))
    }

    /// Returns records that retention has deleted. The `RetentionRespected` invariant has checked that it was allowed to.
    pub(super) fn deleted_records(
        &self,
        partition: PartitionId,
        offsets: Range<Offset>,
    ) -> impl Iterator<Item = ConsumedRecord> {
        let records = self
            .tiering
            .committed
            .range((partition, offsets.start.0)..(partition, offsets.end.0));
        let retained_from = self.retained_from(partition);
        records
            .map(move |((_, offset), payload)| ConsumedRecord {
                partition,
                offset: *offset,
                payload: payload.clone(),
            })
            .filter(move |record| record.offset < retained_from.0)
    }

    /// Returns what a consumer has read, with the deleted records in the places where it was told to skip them, or
    /// where it passed a gap that an operator had accepted.
    pub(super) fn consumed_or_deleted(&self, reader: &Consumer) -> Vec<ConsumedRecord> {
        let mut records = reader.consumed.clone();
        for (index, partition, offsets) in reader.skipped.iter().rev() {
            records.splice(*index..*index, self.deleted_records(*partition, offsets.clone()));
        }
        for (partition, gap) in &self.tiering.accepted_gaps {
            for deleted in self.deleted_records(*partition, gap.clone()) {
                let next = records
                    .iter()
                    .position(|read| read.partition == *partition && deleted.offset <= read.offset);
                if next.is_none_or(|index| records[index].offset != deleted.offset) {
                    records.insert(next.unwrap_or(records.len()), deleted);
                }
            }
        }
        records
    }

    /// Describes a replica of a tiered partition that has a gap, or that differs from the remote log or another replica.
    pub(super) fn diverged_from_remote_log(&self) -> Option<String> {
        // A compacted log has gaps, which the `LatestValueRetained` invariant checks.
        for id in self
            .tiering
            .deleted_below
            .keys()
            .copied()
            .filter(|id| !self.compacted.contains(id))
        {
            let mut expected = self.remote_batches(id, Offset(i64::MAX));
            for broker in self
                .latest_image
                .partition(id)
                .iter()
                .flat_map(|state| &state.replicas)
            {
                let log = self.log_of(*broker, id)?;
                let served = self.served_batches(id, log);
                let end =
                    served
                        .iter()
                        .try_fold(self.retained_from(id).min(log.log_end()).0, |next, batch| {
                            let base = batch.header.base_offset;
                            (base <= next || self.is_gap_of_source(id, next..base))
                                .then_some(batch.header.last_offset() + 1)
                        });
                if end != Some(log.log_end().0) {
                    return Some(format!(
                        "broker {broker} cannot serve all of {id}: {:?}",
                        log.bounds()
                    ));
                }
                if !expected
                    .iter()
                    .map(|batch| &batch.bytes)
                    .eq(served.iter().map(|batch| &batch.bytes).take(expected.len()))
                {
                    return Some(format!("broker {broker} has other batches of {id}"));
                }
                expected = served;
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use ids::{BrokerId, PartitionIndex, TopicId};

    use super::*;
    use crate::plan::{Constraints, Feature, Plan};

    /// A rollback lost a log start offset that had moved past unflushed records, so a rebuild left them out.
    #[test]
    fn a_consumer_may_pass_expired_records_in_an_accepted_gap() {
        let partition = PartitionId {
            topic: TopicId::default(),
            index: PartitionIndex(0),
        };
        let record = |offset| ConsumedRecord {
            partition,
            offset,
            payload: Vec::new(),
        };
        let mut world = World::new(Plan::generate(1, &Constraints::from_features(Feature::BASE)));
        world.tiering.committed = (0..4).map(|offset| ((partition, offset), Vec::new())).collect();
        world.tiering.deleted_below.insert(partition, Offset(2));
        world
            .tiering
            .accepted_gaps
            .push((partition, Offset(1)..Offset(3)));
        let mut consumer = Consumer::new(100, vec![BrokerId(1)], 0, 1);
        consumer.consumed = vec![record(0), record(3)];

        // Offset 2 has not expired, so the oracle must still miss it.
        assert_eq!(world.consumed_or_deleted(&consumer), [0, 1, 3].map(record));
    }
}
