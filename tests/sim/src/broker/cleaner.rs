//! In place of the cleaner's threads: one compaction pass at a time, in steps that are interleaved with all other work.

use std::ops::ControlFlow;
use std::time::Duration;

use broker_partitions::cleaning::CleaningStep;
use broker_partitions::event::Event;
use host::{DiskOp, SimDisk};
use ids::{Offset, PartitionId};
use local_log::{CleaningError, CleaningProgress, LogFault, SegmentReplacement};
use tokio::sync::oneshot;

use super::state::{Broker, CleanerPass};
use crate::coverage::Mark;
use crate::node::SimTime;
use crate::observation::Observation;

/// Upper bound of `log.cleaner.backoff.ms`.
const BACKOFF_MAX: Duration = Duration::from_millis(600);
/// Maximum duration of a step, excluding its write.
const STEP_MAX: Duration = Duration::from_millis(30);

impl Broker {
    /// Runs one step and schedules the next.
    pub(super) fn clean(&mut self, now: Duration) {
        if self.cleaner.pass.is_none() && !self.cleaner_paused {
            self.cleaner.pass = self.start_pass();
        }
        self.cleaner.next_step_at = Some(match self.cleaner.pass.take() {
            Some(pass) => {
                self.cleaner.pass = self.step_pass(pass);
                self.lanes.disk.next_write_at(now) + self.lanes.disk.rng.duration(Duration::ZERO, STEP_MAX)
            }
            None => now + self.lanes.disk.rng.duration(BACKOFF_MAX / 3, BACKOFF_MAX),
        });
    }

    /// Compacts until the disks reach the limit that `set_limit` gives them, which is where the process is to crash. Returns
    /// the first change that was not made.
    pub fn clean_until(&mut self, at: SimTime, set_limit: impl Fn(&SimDisk)) -> Option<DiskOp> {
        let disks = self.disks.clone();
        // The process is about to crash, so its output is discarded.
        self.run_at(at, |broker| {
            let mut pass = broker.cleaner.pass.take().or_else(|| broker.start_pass());
            disks.iter().for_each(set_limit);
            while let Some(current) = pass {
                pass = broker.step_pass(current);
            }
        });
        disks.iter().map(SimDisk::resume).fold(None, Option::or)
    }

    fn start_pass(&mut self) -> Option<CleanerPass> {
        let limits = self.plan.compaction?.limits;
        let mut replies = Vec::new();
        self.lanes.broadcast_now(|| {
            let (reply, ranges) = oneshot::channel();
            replies.push(ranges);
            Event::CollectCleanable(reply)
        });
        let mut ranges: Vec<_> = replies
            .iter_mut()
            .flat_map(|ranges| ranges.try_recv().unwrap_or_default())
            .collect();
        // Start at a random partition, so that an uncleanable log cannot block the others.
        let first = self.lanes.disk.rng.below(ranges.len().max(1) as u64);
        ranges.rotate_left(first as usize);
        for (partition, range) in ranges {
            let begun = match range {
                Ok(range) if range.reason.is_none() => continue,
                Ok(_) => self
                    .call_lane(partition, |reply| CleaningStep::Begin(limits, reply))
                    .unwrap_or(Ok(None)),
                Err(fault) => Err(fault),
            };
            match begun {
                Ok(Some(cleaning)) => {
                    return Some(CleanerPass {
                        partition,
                        cleaning,
                        written: None,
                    });
                }
                Ok(None) => {}
                Err(fault) => self.on_pass_failed(partition, fault.into()),
            }
        }
        None
    }

    /// Returns the pass unless it has ended.
    fn step_pass(&mut self, mut pass: CleanerPass) -> Option<CleanerPass> {
        let stepped = match pass.written.take() {
            Some(replacement) => self.replace_segments(pass.partition, replacement),
            None => match pass.cleaning.advance(&mut |_| ControlFlow::Continue(())) {
                Ok(CleaningProgress::Replace(replacement)) => {
                    pass.written = Some(replacement);
                    Ok(())
                }
                Ok(CleaningProgress::Done(cleaned)) => {
                    let end = CleaningStep::End(pass.cleaning.cancel_token().clone(), cleaned);
                    self.lanes.handle_now(Event::Clean(pass.partition, end));
                    self.ports.mark(Mark::LogCleaned);
                    return None;
                }
                Err(error) => Err(error),
            },
        };
        match stepped {
            Ok(()) => return Some(pass),
            Err(_) if pass.cleaning.cancel_token().is_cancelled() => {}
            Err(error) => self.on_pass_failed(pass.partition, error),
        }
        None
    }

    fn replace_segments(
        &mut self,
        partition: PartitionId,
        replacement: SegmentReplacement,
    ) -> Result<(), CleaningError> {
        let reply = self.call_lane(partition, |reply| CleaningStep::Replace(replacement, reply));
        let (_, replaced) = reply.ok_or(CleaningError::Cancelled)?;
        if let Some(local) = self.lanes.get(partition)
            && !matches!(replaced, Err(CleaningError::Cancelled))
        {
            self.watcher.report_compacted_log(partition, local.log());
        }
        Ok(replaced?.remove()?)
    }

    fn call_lane<T>(
        &mut self,
        partition: PartitionId,
        step: impl FnOnce(oneshot::Sender<T>) -> CleaningStep,
    ) -> Option<T> {
        let (reply, mut result) = oneshot::channel();
        self.lanes.handle_now(Event::Clean(partition, step(reply)));
        result.try_recv().ok()
    }

    fn on_pass_failed(&self, partition: PartitionId, error: CleaningError) {
        let dirs = &self.node.dirs;
        let handle = self.node.partitions.get(partition);
        let Some(handle) = handle.filter(|handle| dirs.owns_name(&handle.name, partition.topic)) else {
            return;
        };
        match error {
            CleaningError::Cancelled | CleaningError::DiskFull => {}
            CleaningError::Fault(LogFault::Corrupt { .. }) => {
                self.ports.observe(Observation::CorruptBatch {
                    by: self.ports.incarnation,
                    partition,
                    at: Offset::ZERO,
                });
            }
            CleaningError::Fault(fault) => {
                dirs.report_fault(handle.dir(), "cannot clean a log", &handle.name, &fault)
            }
            other => self.ports.alarm(format!("{partition} is uncleanable: {other}")),
        }
    }
}
