//! The log start offset of a tiered partition, on a replica or in the pointer, passes only records that are beyond
//! `retention.bytes` or `retention.ms`, that a coordinator has deleted, or that were remote when tiering was turned off.

use std::collections::BTreeMap;

use ids::{LeaderEpoch, Offset, PartitionId};
use local_log::RetentionLimits;
use wire::batch::BatchHeader;

use super::Invariant;
use super::newest_image::NewestImage;
use crate::message::MIRRORED;
use crate::observation::Observation;
use crate::store::{RetentionCheck, TieringEvent};

/// Applies the retention limits to its own list of the committed batches.
#[derive(Default)]
pub struct RetentionRespected {
    newest: NewestImage,
    logs: BTreeMap<PartitionId, CommittedLog>,
}

#[derive(Default)]
struct CommittedLog {
    batches: BTreeMap<Offset, BatchHeader>,
    deletable_below: Offset,
    remote_end_max: Offset,
    /// An unclean election has given offsets to other batches, so an offset no longer has one size and one age.
    has_diverged: bool,
    is_mirrored: bool,
}

impl CommittedLog {
    fn add(&mut self, header: BatchHeader) {
        let replaced = self.batches.insert(Offset(header.base_offset), header);
        self.has_diverged |= replaced.is_some_and(|previous| previous.crc != header.crc);
    }

    fn expire(&mut self, check: &RetentionCheck) {
        if check.limits == RetentionLimits::default() || check.high_watermark <= self.deletable_below {
            return;
        }
        // The log start offset of a mirror can be within a batch.
        let previous = self.batches.range(..self.deletable_below).next_back();
        let first = previous.filter(|(_, header)| self.deletable_below.0 <= header.last_offset());
        let batches = self
            .batches
            .range(first.map_or(self.deletable_below, |(base, _)| *base)..check.high_watermark)
            .map(|(_, header)| header);
        let mut newer_bytes =
            check.uncommitted_bytes + batches.clone().map(|header| header.size() as u64).sum::<u64>();
        for header in batches {
            newer_bytes -= header.size() as u64;
            let is_old = |ms| header.max_timestamp.saturating_add_unsigned(ms) < check.wall_ms;
            if !(check.limits.bytes.is_some_and(|bytes| bytes <= newer_bytes)
                || check.limits.ms.is_some_and(is_old))
            {
                break;
            }
            self.deletable_below = Offset(header.last_offset()).next();
        }
        if self.has_diverged || self.lacks_batches_below(check.high_watermark) {
            self.deletable_below = check.high_watermark;
        }
    }

    /// Returns true if batches were committed that no broker could report, because the leader's disk had failed.
    fn lacks_batches_below(&self, high_watermark: Offset) -> bool {
        let known_end = self
            .batches
            .values()
            .next_back()
            .map_or(0, |header| header.last_offset() + 1);
        !self.is_mirrored && known_end < high_watermark.0
    }

    fn check(&self, start: Offset) -> Result<(), String> {
        // The log start offset of a mirror may skip a gap of its source.
        let previous = self.batches.range(..start).next_back();
        let skips_only_a_gap = self.is_mirrored
            && previous.is_none_or(|(_, header)| header.last_offset() < self.deletable_below.0);
        if start <= self.deletable_below || skips_only_a_gap {
            Ok(())
        } else {
            Err(format!(
                "starts at {start}, and must keep the records from {}",
                self.deletable_below
            ))
        }
    }
}

impl Invariant for RetentionRespected {
    fn name(&self) -> &'static str {
        "no log start passes retained records"
    }

    fn source(&self) -> &'static str {
        "tiered-storage.md"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        if let Some(before) = self.newest.advance(observation) {
            let image = &self.newest.image;
            for (id, log) in &mut self.logs {
                if self.newest.was_recopied(&before, *id) {
                    log.batches.clear();
                }
                let pointer = image.remote.log(*id);
                log.remote_end_max = log.remote_end_max.max(pointer.end);
                if image.partition(*id).is_some() && !image.is_tiered(id.topic) {
                    log.deletable_below = log.deletable_below.max(log.remote_end_max);
                }
                log.check(pointer.start)
                    .map_err(|error| format!("the remote log of {id} {error}"))?;
            }
        }
        let Observation::Tiering(event) = observation else {
            return Ok(());
        };
        match event {
            TieringEvent::Committed(id, batches) => {
                let log = self.logs.entry(*id).or_default();
                // After a rollback, the image may lack a topic that the brokers still mirror.
                log.is_mirrored |= self.newest.image.topic_names.get(MIRRORED) == Some(&id.topic);
                for batch in batches {
                    let epoch = LeaderEpoch(batch.header.partition_leader_epoch);
                    if !self.newest.recopies.is_discarded(*id, epoch) {
                        log.add(batch.header);
                    }
                }
            }
            TieringEvent::RecordsDeleted(id, below) => {
                let log = self.logs.entry(*id).or_default();
                log.deletable_below = log.deletable_below.max(*below);
            }
            TieringEvent::RetentionChecked(check) => {
                self.logs.entry(check.partition).or_default().expire(check)
            }
            TieringEvent::StartMoved {
                broker,
                partition,
                log_start,
                ..
            } => {
                let log = self.logs.entry(*partition).or_default();
                log.check(*log_start)
                    .map_err(|error| format!("{partition} on broker {broker} {error}"))?;
            }
            _ => {}
        }
        Ok(())
    }
}
