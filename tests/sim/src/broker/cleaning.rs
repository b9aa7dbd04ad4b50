//! The log cleaner of this broker: one cleaning at a time, with everything else going on between its steps.

use std::ops::ControlFlow;
use std::time::Duration;

use host::{DiskOp, SimDisk};
use ids::PartitionId;
use partition_log::{CleaningError, CleaningProgress, LogFault, SegmentReplacement, TombstonePolicy};

use super::hosted::Hosted;
use super::{Broker, Later, Round};
use crate::fact::Fact;
use crate::marks::Mark;
use crate::node::{At, Output};

/// `log.cleaner.backoff.ms`, at most.
const BACKOFF_MAX: Duration = Duration::from_millis(600);
/// How long a step takes beyond its write, at most.
const STEP_MAX: Duration = Duration::from_millis(30);

impl Broker {
    /// The cleaner's turn.
    pub(super) fn clean(&mut self, at: At, out: &mut Vec<Output>) {
        if self.round.is_none() && !self.cleaner_rests {
            self.round = self.begin_round(at, out);
        }
        let next = match self.round.take() {
            Some(round) => {
                self.round = self.clean_on(round, out);
                self.write_at(at) + self.chance.span(Duration::ZERO, STEP_MAX)
            }
            None => at.world + self.chance.span(BACKOFF_MAX / 3, BACKOFF_MAX),
        };
        self.later.put(next, Later::Clean);
    }

    /// The process cleans until its disks have made so many changes, and is then at the point where it is to end. Tells the
    /// change that was not made any more.
    pub fn clean_until(&mut self, at: At, disks: &[SimDisk], changes: u32) -> Option<DiskOp> {
        // Nobody hears of it any more.
        let out = &mut Vec::new();
        let mut round = self.round.take().or_else(|| self.begin_round(at, out));
        disks.iter().for_each(|disk| disk.fail_after(changes));
        while let Some(going_on) = round {
            round = self.clean_on(going_on, out);
        }
        disks.iter().map(SimDisk::resume).fold(None, Option::or)
    }

    fn begin_round(&mut self, at: At, out: &mut Vec<Output>) -> Option<Round> {
        let (now, limits) = (Self::wall(at), self.config.cleaner?);
        let mut partitions: Vec<PartitionId> = self.hosted.keys().copied().collect();
        // One that cannot be cleaned keeps no other from it.
        let first = self.chance.below(partitions.len().max(1) as u64);
        partitions.rotate_left(usize::try_from(first).expect("few"));
        for partition in partitions {
            if !self.may_clean(partition) {
                continue;
            }
            let hosted = self.hosted.get_mut(&partition)?;
            let state = &hosted.replica.assignment().state;
            let tombstones = TombstonePolicy::for_isr(state.isr.len(), state.replicas.len());
            let prepared = hosted.log.prepare_cleaning(now);
            match prepared.and_then(|sync| Ok((sync, hosted.log.start_cleaning(now, tombstones, limits)?))) {
                Ok((_, Some(cleaning))) => {
                    return Some(Round {
                        partition,
                        cleaning,
                        written: None,
                    });
                }
                Ok((sync, None)) => self.sync_as_needed(at, partition, sync, out),
                Err(fault) => self.not_cleaned(partition, fault.into(), out),
            }
        }
        None
    }

    fn may_clean(&self, partition: PartitionId) -> bool {
        self.has_name(partition) && self.hosted.get(&partition).is_some_and(Hosted::is_served)
    }

    /// One step; the cleaning comes back unless it is over.
    fn clean_on(&mut self, mut round: Round, out: &mut Vec<Output>) -> Option<Round> {
        let partition = round.partition;
        let stepped = match round.written.take() {
            _ if !self.may_clean(partition) => Err(CleaningError::Cancelled),
            Some(replacement) => self.replace(partition, replacement, out),
            None => match round.cleaning.advance(&mut |_| ControlFlow::Continue(())) {
                Ok(CleaningProgress::Replace(replacement)) => {
                    round.written = Some(replacement);
                    Ok(())
                }
                Ok(CleaningProgress::Done(cleaned)) => {
                    let hosted = self.hosted.get_mut(&partition)?;
                    hosted
                        .log
                        .finish_cleaning(round.cleaning.cancel_token(), &cleaned);
                    out.push(Output::Mark(Mark::LogCleaned));
                    return None;
                }
                Err(stop) => Err(stop),
            },
        };
        match stepped {
            Ok(()) => return Some(round),
            Err(stop) => self.not_cleaned(partition, stop, out),
        }
        None
    }

    fn replace(
        &mut self,
        partition: PartitionId,
        mut replacement: SegmentReplacement,
        out: &mut Vec<Output>,
    ) -> Result<(), CleaningError> {
        let hosted = self.hosted.get_mut(&partition).ok_or(CleaningError::Cancelled)?;
        let replaced = hosted.log.replace_segments(&mut replacement);
        self.tell_what_is_kept(partition, out);
        Ok(replaced?.remove()?)
    }

    fn not_cleaned(&mut self, partition: PartitionId, stop: CleaningError, out: &mut Vec<Output>) {
        match stop {
            CleaningError::Cancelled | CleaningError::DiskFull => {}
            CleaningError::Fault(LogFault::Corrupt { .. }) => {
                let (by, at) = (self.incarnation, self.hosted[&partition].told_below);
                out.push(Output::Fact(Fact::Damaged { by, partition, at }));
            }
            CleaningError::Fault(fault) => self.log_failed(partition, &fault, out),
            other => self.alarm(format!("{partition} is uncleanable: {other}"), out),
        }
    }

    /// Tells the judges all that a compacted log holds.
    pub(super) fn tell_what_is_kept(&self, partition: PartitionId, out: &mut Vec<Output>) {
        out.extend(self.what_is_kept(partition).map(Output::Fact));
    }

    /// Nothing of a log that is not compacted.
    pub fn what_is_kept(&self, partition: PartitionId) -> Option<Fact> {
        let hosted = self
            .hosted
            .get(&partition)
            .filter(|hosted| hosted.is_compacted())?;
        let (batches, is_whole) = hosted.keyed_batches();
        Some(Fact::Kept {
            by: self.incarnation,
            partition,
            committed: is_whole.then_some(hosted.told_below),
            batches,
        })
    }
}
