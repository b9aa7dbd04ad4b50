//! The committed log of a mirror is one history of its source: it never joins records from before and after a truncation,
//! and it lacks only records that the source has deleted. A partition stops only for a cause that has occurred.

use std::collections::{BTreeMap, BTreeSet};

use ids::{Offset, PartitionId, PartitionIndex};
use metadata::mirror::StopCause;

use super::Invariant;
use super::newest_image::NewestImage;
use crate::message::MIRRORED;
use crate::mirror_source::{BatchId, SourceEvent};
use crate::observation::{Observation, StoredBatch};
use crate::store::TieringEvent;

/// Compares each committed batch with the source's events.
#[derive(Default)]
pub struct MirrorIsSourceHistory {
    newest: NewestImage,
    sources: BTreeMap<PartitionIndex, SourceHistory>,
    copies: BTreeMap<PartitionId, LocalCopy>,
    is_recreated: bool,
}

#[derive(Default)]
struct SourceHistory {
    previous: BTreeMap<BatchId, Option<BatchId>>,
    deleted: BTreeSet<BatchId>,
    log_starts: BTreeSet<Offset>,
    is_truncated: bool,
}

#[derive(Default)]
struct LocalCopy {
    end: Offset,
    last: Option<BatchId>,
    /// Set once the topic has stopped being a mirror topic, even if a rollback has lost that.
    was_writable: bool,
    has_own_batches: bool,
    has_gap: bool,
    /// The topic's own retention has deleted every record, so no batch is left that could show a truncation.
    is_expired: bool,
}

impl LocalCopy {
    fn add(&mut self, source: &SourceHistory, batch: &StoredBatch) -> Result<(), String> {
        let id = BatchId {
            base: batch.base,
            crc: batch.crc,
        };
        self.has_gap |= self.end < batch.base || !source.previous.contains_key(&id);
        self.end = batch.last.next();
        let Some(mut previous) = source.previous.get(&id).copied() else {
            // An empty batch takes the log to the start offset of an empty source.
            let is_placeholder = source.log_starts.contains(&self.end);
            self.has_own_batches |= !is_placeholder;
            return if is_placeholder || self.was_writable {
                Ok(())
            } else {
                Err(format!("the source never had {id:?}"))
            };
        };
        while let Some(skipped) =
            previous.filter(|candidate| Some(*candidate) != self.last && source.deleted.contains(candidate))
        {
            previous = source.previous[&skipped];
        }
        let last = self.last.replace(id);
        let is_undetectable = std::mem::take(&mut self.is_expired) && source.is_truncated;
        if (previous == last || is_undetectable) && !self.has_own_batches {
            Ok(())
        } else {
            Err(format!("{id:?} follows {last:?}, but {previous:?} at the source"))
        }
    }
}

impl MirrorIsSourceHistory {
    fn on_source_event(&mut self, event: &SourceEvent) {
        match event {
            SourceEvent::Written {
                partition,
                batch,
                previous,
            } => {
                let source = self.sources.entry(*partition).or_default();
                source.previous.insert(*batch, *previous);
            }
            SourceEvent::Deleted {
                partition,
                batches,
                log_start,
            } => {
                let source = self.sources.entry(*partition).or_default();
                source.deleted.extend(batches);
                source.log_starts.insert(*log_start);
            }
            SourceEvent::Truncated(partition, _) => {
                self.sources.entry(*partition).or_default().is_truncated = true
            }
            SourceEvent::Recreated => self.is_recreated = true,
        }
    }

    fn on_image(&mut self) -> Result<(), String> {
        let image = &self.newest.image;
        let Some(topic) = image.topic_by_name(MIRRORED) else {
            return Ok(());
        };
        for &index in topic.partitions.keys() {
            let id = PartitionId {
                topic: topic.id,
                index,
            };
            let copy = self.copies.entry(id).or_default();
            copy.was_writable |= !image.mirrors.is_read_only(topic.id);
            let source = self.sources.entry(index).or_default();
            match image.mirrors.stopped.get(&id) {
                Some(StopCause::Truncated(_)) if source.is_truncated => {}
                Some(StopCause::Recreated) if self.is_recreated => {}
                // The copy has no batch left to compare, but still has a transaction that the source has lost.
                Some(StopCause::MissedMarker(_)) if source.is_truncated => {}
                Some(StopCause::MissedMarker(_)) if copy.has_gap || !source.deleted.is_empty() => {}
                Some(cause) => return Err(format!("{id} has stopped without a reason: {cause}")),
                None => {}
            }
        }
        Ok(())
    }
}

impl Invariant for MirrorIsSourceHistory {
    fn name(&self) -> &'static str {
        "a mirror is one history of its source"
    }

    fn source(&self) -> &'static str {
        "mirrors.md"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        if self.newest.advance(observation).is_some() {
            return self.on_image();
        }
        match observation {
            Observation::MirrorSource(event) => self.on_source_event(event),
            Observation::Tiering(TieringEvent::StartMoved {
                partition, log_start, ..
            }) => {
                if let Some(copy) = self.copies.get_mut(partition) {
                    copy.is_expired |= copy.last.is_some() && copy.end <= *log_start;
                }
            }
            Observation::CommittedBatches {
                partition, batches, ..
            } => {
                let Some(copy) = self.copies.get_mut(partition) else {
                    return Ok(());
                };
                let source = self.sources.entry(partition.index).or_default();
                for batch in &batches[batches.partition_point(|batch| batch.base < copy.end)..] {
                    copy.add(source, batch)
                        .map_err(|error| format!("{partition}: {error}"))?;
                }
            }
            _ => {}
        }
        Ok(())
    }
}
