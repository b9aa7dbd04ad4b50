//! The simulated log cleaner: one compaction pass at a time, interleaved with all other work.

use std::ops::ControlFlow;
use std::time::Duration;

use host::{DiskOp, SimDisk};
use ids::PartitionId;
use partition_log::{CleaningError, CleaningProgress, LogFault, SegmentReplacement, TombstonePolicy};

use super::{Broker, CleanerRun, Task};
use crate::coverage::Mark;
use crate::node::{Output, SimTime};
use crate::observation::Observation;

/// Upper bound of `log.cleaner.backoff.ms`.
const BACKOFF_MAX: Duration = Duration::from_millis(600);
/// Maximum duration of a step, excluding its write.
const STEP_MAX: Duration = Duration::from_millis(30);

impl Broker {
    /// Runs one cleaner step and schedules the next.
    pub(super) fn clean(&mut self, at: SimTime, out: &mut Vec<Output>) {
        if self.cleaner_run.is_none() && !self.cleaner_paused {
            self.cleaner_run = self.start_cleaning(at, out);
        }
        let next = match self.cleaner_run.take() {
            Some(cleaner_run) => {
                self.cleaner_run = self.step_cleaning(cleaner_run, out);
                self.next_write_at(at) + self.rng.duration(Duration::ZERO, STEP_MAX)
            }
            None => at.elapsed + self.rng.duration(BACKOFF_MAX / 3, BACKOFF_MAX),
        };
        self.tasks.schedule(next, Task::Clean);
    }

    /// Compacts until the disks have made `changes` changes, which is where the process is to crash. Returns the first
    /// change that was not made.
    pub fn clean_until(&mut self, at: SimTime, disks: &[SimDisk], changes: u32) -> Option<DiskOp> {
        // The process is about to crash, so its output is discarded.
        let out = &mut Vec::new();
        let mut cleaner_run = self.cleaner_run.take().or_else(|| self.start_cleaning(at, out));
        disks.iter().for_each(|disk| disk.fail_after(changes));
        while let Some(current) = cleaner_run {
            cleaner_run = self.step_cleaning(current, out);
        }
        disks.iter().map(SimDisk::resume).fold(None, Option::or)
    }

    fn start_cleaning(&mut self, at: SimTime, out: &mut Vec<Output>) -> Option<CleanerRun> {
        let (now, limits) = (Self::wall(at), self.config.cleaner?);
        let mut partitions: Vec<PartitionId> = self.partitions.keys().copied().collect();
        // Start at a random partition, so that an uncleanable log cannot block the others.
        let first = self.rng.below(partitions.len().max(1) as u64);
        partitions.rotate_left(usize::try_from(first).expect("few"));
        for partition in partitions {
            if !self.is_usable(partition) {
                continue;
            }
            let local = self.partitions.get_mut(&partition)?;
            let state = &local.replica.assignment().state;
            let tombstones = TombstonePolicy::for_isr(state.isr.len(), state.replicas.len());
            let prepared = local.log.prepare_cleaning(now);
            match prepared.and_then(|sync| Ok((sync, local.log.start_cleaning(now, tombstones, limits)?))) {
                Ok((_, Some(cleaning))) => {
                    return Some(CleanerRun {
                        partition,
                        cleaning,
                        written: None,
                    });
                }
                Ok((sync, None)) => self.sync_as_needed(at, partition, sync, out),
                Err(fault) => self.on_cleaning_stopped(partition, fault.into(), out),
            }
        }
        None
    }

    /// Runs one step. Returns the pass unless it has finished.
    fn step_cleaning(&mut self, mut cleaner_run: CleanerRun, out: &mut Vec<Output>) -> Option<CleanerRun> {
        let partition = cleaner_run.partition;
        let stepped = match cleaner_run.written.take() {
            _ if !self.is_usable(partition) => Err(CleaningError::Cancelled),
            Some(replacement) => self.replace(partition, replacement, out),
            None => match cleaner_run.cleaning.advance(&mut |_| ControlFlow::Continue(())) {
                Ok(CleaningProgress::Replace(replacement)) => {
                    cleaner_run.written = Some(replacement);
                    Ok(())
                }
                Ok(CleaningProgress::Done(cleaned)) => {
                    let local = self.partitions.get_mut(&partition)?;
                    local
                        .log
                        .finish_cleaning(cleaner_run.cleaning.cancel_token(), &cleaned);
                    out.push(Output::Mark(Mark::LogCleaned));
                    return None;
                }
                Err(stop) => Err(stop),
            },
        };
        match stepped {
            Ok(()) => return Some(cleaner_run),
            Err(stop) => self.on_cleaning_stopped(partition, stop, out),
        }
        None
    }

    fn replace(
        &mut self,
        partition: PartitionId,
        mut replacement: SegmentReplacement,
        out: &mut Vec<Output>,
    ) -> Result<(), CleaningError> {
        let local = self
            .partitions
            .get_mut(&partition)
            .ok_or(CleaningError::Cancelled)?;
        let replaced = local.log.replace_segments(&mut replacement);
        self.report_compacted_log(partition, out);
        Ok(replaced?.remove()?)
    }

    fn on_cleaning_stopped(&mut self, partition: PartitionId, stop: CleaningError, out: &mut Vec<Output>) {
        match stop {
            CleaningError::Cancelled | CleaningError::DiskFull => {}
            CleaningError::Fault(LogFault::Corrupt { .. }) => {
                let (by, at) = (self.incarnation, self.partitions[&partition].observed_below);
                out.push(Output::Observe(Observation::CorruptBatch { by, partition, at }));
            }
            CleaningError::Fault(fault) => self.on_log_fault(partition, &fault, out),
            other => self.alarm(format!("{partition} is uncleanable: {other}"), out),
        }
    }

    /// Reports the full contents of a compacted log to the checkers.
    pub(super) fn report_compacted_log(&self, partition: PartitionId, out: &mut Vec<Output>) {
        out.extend(self.compacted_log(partition).map(Output::Observe));
    }

    /// Returns the contents of a log, or `None` if it is not compacted on this disk.
    pub fn compacted_log(&self, partition: PartitionId) -> Option<Observation> {
        let local = self
            .partitions
            .get(&partition)
            .filter(|local| local.is_compacted() && !local.log.config().is_diskless())?;
        let (batches, is_complete) = local.keyed_batches();
        Some(Observation::CompactedLog {
            by: self.incarnation,
            partition,
            committed: is_complete.then_some(local.observed_below),
            batches,
        })
    }
}
