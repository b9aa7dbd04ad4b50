//! Silent damage to segments: a flipped bit anywhere in a batch, or a zeroed page.
//!
//! A start truncates damage in the active segment or above the recovery point like a torn write. A disk with such damage counts as
//! having lost data until it is repaired, so no other broker is killed.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::PathBuf;

use ids::{BrokerId, Offset, PartitionId};
use local_log::{Log, TopicPartition};
use metadata::image::Partition;
use wire::batch::HEADER_SIZE;

use super::World;
use super::pending_damage::PendingRot;
use crate::coverage::Mark;
use crate::message::MIRRORED;
use crate::plan::Fault;
use crate::rng::Rng;
use crate::segment_files::{SegmentFile, offsets_of};
use crate::setup;

/// Damage near the end of a log meets more readers, so half of the faults target this many last batches.
const RECENT: usize = 4;
const PAGE_BYTES: usize = 4096;
const BASE_OFFSET_BYTES: usize = 8;
/// The base offset, length, leader epoch and magic byte, which the checksum does not cover.
const UNCHECKED_BYTES: usize = 17;
/// The producer's ID, epoch and sequence. The broker replays them unverified after a truncation or a start.
const PRODUCER_FIELDS: Range<usize> = 43..57;
/// A start after a graceful shutdown reads the active segment from its last index entry, which is at most this far from its end.
const TAIL_BYTES: usize = 1024;

/// A change to one segment.
struct Rot {
    segment: SegmentFile,
    at: usize,
    bytes: Vec<u8>,
}

impl Rot {
    /// Returns the offsets of the batches that it touches.
    fn offsets(&self) -> Range<Offset> {
        let batches = self.segment.batches.iter().filter(|(position, batch)| {
            *position < self.at + self.bytes.len() && self.at < position + batch.bytes.len()
        });
        let offsets = batches.map(|(_, batch)| offsets_of(batch));
        let merged = offsets.reduce(|first, last| first.start..last.end);
        merged.expect("damage must start in a batch")
    }
}

impl World {
    pub(super) fn inject_bit_rot(&mut self, broker: i32, fault: Fault) -> Option<String> {
        if !self.may_lose_data_unnoticed(broker) {
            return None;
        }
        let mut rng = Rng::new(fault.entropy, "rot");
        if rng.per_mille(400) {
            let log_ends = self.log_ends(broker);
            self.pending_rot.insert(broker, PendingRot { rng, log_ends });
            return Some(format!("the disk of broker {broker} will damage the next batch"));
        }
        let logs = self.segment_files[&broker].logs().ok()?;
        if logs.is_empty() {
            return None;
        }
        let log = rng.pick(&logs).clone();
        let recent = if rng.per_mille(500) { RECENT } else { usize::MAX };
        let rot = self.draw_rot(broker, log, recent, &mut rng)?;
        self.lost_data.entry(broker).or_insert(0);
        self.apply_rot(broker, &rot)
    }

    /// Damages the batch that a broker has just written, if a fault waits for that.
    pub(super) fn rot_new_batch(&mut self, broker: i32) {
        let Some(mut pending) = self.pending_rot.remove(&broker) else {
            return;
        };
        let before = std::mem::replace(&mut pending.log_ends, self.log_ends(broker));
        let mut log_ends = pending.log_ends.iter();
        let grown = log_ends.find(|(log, end)| before.get(*log).is_some_and(|was| was < *end));
        let Some((log, _)) = grown else {
            self.pending_rot.insert(broker, pending);
            return;
        };
        if !self.healed
            && self.may_lose_data_unnoticed(broker)
            && let Some(rot) = self.draw_rot(broker, log.clone(), 1, &mut pending.rng)
            && let Some(description) = self.apply_rot(broker, &rot)
        {
            self.lost_data.entry(broker).or_insert(0);
            self.log_trace(description);
        }
    }

    /// Damages two or all replicas of a partition, each at other offsets.
    pub(super) fn rot_replicas(&mut self, fault: Fault) -> Option<String> {
        let mut rng = Rng::new(fault.entropy, "rot-replicas");
        let (partition, mut brokers) = self.pick_replicated_partition(|_| true, &mut rng)?;
        let first = rng.below(brokers.len() as u64) as usize;
        brokers.rotate_left(first);
        // Replicas that have compacted differently cannot be mixed, so a compacted log needs one that is whole.
        let is_compacted = self.log_of(brokers[0], partition)?.config().cleanup.compacts();
        let count_max = brokers.len() - usize::from(is_compacted);
        brokers.truncate(count_max.min(if rng.per_mille(500) { 2 } else { usize::MAX }));
        let mut taken = Vec::new();
        let mut descriptions = Vec::new();
        for broker in brokers {
            descriptions.extend(self.rot_committed_batch(broker, partition, &mut taken, &mut rng));
        }
        if descriptions.len() > 1 {
            self.coverage.hit(Mark::ReplicasDamaged);
        }
        (!descriptions.is_empty()).then(|| descriptions.join(", and "))
    }

    /// Picks a partition whose replicas are all in the ISR, while no broker has a fault that could cost it records.
    pub(super) fn pick_replicated_partition(
        &self,
        is_wanted: impl Fn(&Partition) -> bool,
        rng: &mut Rng,
    ) -> Option<(PartitionId, Vec<BrokerId>)> {
        if !self.may_damage_replicas() {
            return None;
        }
        let image = &self.latest_image;
        let partitions = image.partitions().filter(|(id, state)| {
            let has_records = |broker: &BrokerId| {
                self.log_of(*broker, *id)
                    .is_some_and(|log| log.view().local_start() < log.bounds().high_watermark)
            };
            !image.is_diskless(id.topic)
                && 1 < state.isr.len()
                && state.isr.len() == state.replicas.len()
                && state.isr.iter().all(has_records)
                && is_wanted(state)
        });
        let partitions: Vec<_> = partitions.map(|(id, state)| (id, state.isr.clone())).collect();
        (!partitions.is_empty()).then(|| rng.pick(&partitions).clone())
    }

    /// Damages committed offsets outside `taken`, and adds them to it.
    pub(super) fn rot_committed_batch(
        &mut self,
        broker: BrokerId,
        partition: PartitionId,
        taken: &mut Vec<Range<Offset>>,
        rng: &mut Rng,
    ) -> Option<String> {
        let log = self.log_of(broker, partition)?;
        let is_allowed = |rot: &Rot| {
            let offsets = rot.offsets();
            let is_in_tail = is_in_last_segment(rot, log)
                && rot.segment.stored().len() < rot.at + rot.bytes.len() + TAIL_BYTES;
            offsets.end <= log.bounds().high_watermark
                && !is_in_tail
                && (taken.iter()).all(|other| other.end <= offsets.start || offsets.end <= other.start)
        };
        let mut drawn = (0..20).filter_map(|_| self.draw_rot(broker.0, log.dir().into(), usize::MAX, rng));
        let rot = drawn.find(is_allowed)?;
        let segment_end = offsets_of(&rot.segment.batches.last()?.1).end;
        if is_in_last_segment(&rot, log) || log.recovery_point() <= segment_end {
            self.lost_data.entry(broker.0).or_insert(0);
        }
        taken.push(rot.offsets());
        self.apply_rot(broker.0, &rot)
    }

    fn log_ends(&self, broker: i32) -> BTreeMap<PathBuf, Offset> {
        let process = self.brokers[&broker].process.iter();
        let logs = process.flat_map(|process| process.partitions());
        logs.map(|(.., log)| (log.dir().into(), log.log_end())).collect()
    }

    /// Draws damage that starts in one of the `recent` last batches of a log, or in its page.
    fn draw_rot(&self, broker: i32, log: PathBuf, recent: usize, rng: &mut Rng) -> Option<Rot> {
        let mut segments = self.segment_files[&broker].read(&log, Offset::ZERO).ok()?;
        let batches = segments.iter().enumerate().flat_map(|(index, segment)| {
            let batches = 0..segment.batches.len();
            batches.map(move |batch| (index, batch))
        });
        let batches: Vec<_> = batches.collect();
        if batches.is_empty() {
            return None;
        }
        let (index, batch) = *rng.pick(&batches[batches.len().saturating_sub(recent)..]);
        let segment = segments.swap_remove(index);
        let (position, size) = (segment.batches[batch].0, segment.batches[batch].1.bytes.len());
        if rng.per_mille(150) {
            let at = position - position % PAGE_BYTES;
            let bytes = vec![0; PAGE_BYTES.min(segment.stored().len() - at)];
            return Some(Rot { segment, at, bytes });
        }
        let topic = TopicPartition::parse(log.file_name()?.to_str()?)?.topic;
        let may_have_gaps = setup::is_compacted(&self.plan, &topic) || topic == MIRRORED;
        loop {
            let end = *rng.pick(&[UNCHECKED_BYTES, HEADER_SIZE, size]);
            let byte = rng.below(end as u64) as usize;
            let bit = rng.below(8);
            let is_unnoticeable =
                may_have_gaps && byte < BASE_OFFSET_BYTES && stays_in_order(&segment, batch, byte, bit);
            if !PRODUCER_FIELDS.contains(&byte) && !is_unnoticeable {
                let at = position + byte;
                let bytes = vec![segment.stored()[at] ^ (1 << bit)];
                return Some(Rot { segment, at, bytes });
            }
        }
    }

    fn apply_rot(&mut self, broker: i32, rot: &Rot) -> Option<String> {
        let files = &self.segment_files[&broker];
        let is_changed = files.overwrite(&rot.segment, rot.at, &rot.bytes).ok()?;
        if !is_changed {
            return None;
        }
        self.on_damaged(broker);
        self.note_uncommitted_damage(broker, rot);
        let offsets = rot.offsets();
        let mut positions = rot.segment.batches.iter().map(|(position, _)| *position);
        let byte = rot.at - positions.rfind(|position| *position <= rot.at)?;
        let (mark, change) = match rot.bytes[..] {
            [new] => {
                let bits = new ^ rot.segment.stored()[rot.at];
                let mark = (byte < UNCHECKED_BYTES).then_some(Mark::HeaderDamaged);
                (mark, format!("flips {bits:#04x} in byte {byte}"))
            }
            _ => (Some(Mark::PageZeroed), "zeroes a page".to_owned()),
        };
        mark.into_iter().for_each(|mark| self.coverage.hit(mark));
        Some(format!(
            "the disk of broker {broker} {change} of the offsets {}..{}, at {} of {}",
            offsets.start,
            offsets.end,
            rot.at,
            rot.segment.path.display()
        ))
    }

    fn note_uncommitted_damage(&mut self, broker: i32, rot: &Rot) {
        let end = rot.offsets().end;
        let process = self.brokers[&broker].process.iter();
        for (partition, _, log) in process.flat_map(|process| process.partitions()) {
            if rot.segment.path.starts_with(log.dir()) && log.bounds().high_watermark < end {
                self.timeline.damaged_batches.insert(partition, Offset(end.0 - 1));
            }
        }
    }
}

fn is_in_last_segment(rot: &Rot, log: &Log) -> bool {
    let last = rot.segment.batches.last();
    last.is_none_or(|(_, batch)| offsets_of(batch).end == log.log_end())
}

/// Returns true if a batch still lies between its neighbours after this flip of its base offset. Nothing shows that in a log with
/// gaps.
fn stays_in_order(segment: &SegmentFile, index: usize, byte: usize, bit: u64) -> bool {
    let offsets = |index: usize| segment.batches.get(index).map(|(_, batch)| offsets_of(batch));
    let header = segment.batches[index].1.header;
    let base = header.base_offset ^ (1 << (8 * (BASE_OFFSET_BYTES - 1 - byte) as u64 + bit));
    let last = base.saturating_add(header.last_offset_delta.into());
    let before = index.checked_sub(1).and_then(offsets);
    before.map_or(segment.base, |before| before.end).0 <= base
        && offsets(index + 1).is_none_or(|after| last < after.start.0)
}
