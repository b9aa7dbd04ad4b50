//! Applies the commands of the write-ahead log to a diskless partition, and discards the logs of earlier processes.

use broker_core::offsets::{HighWatermark, LogEnd, LogOffsets, LogStart};
use broker_core::produce::WaiterId;
use broker_core::replica_changes;
use ids::{LeaderEpoch, PartitionId, PartitionIndex};
use metadata::image::Image;
use partition_log::{AppendError, TopicPartition};
use remote_log::{LogCommand, Outcome, WalTicket};

use crate::broker::Broker;
use crate::broker::partition::LocalPartition;
use crate::coverage::Mark;
use crate::node::{Output, SimTime};

impl Broker {
    /// Deletes a log that was found at the start, if it belongs to a diskless partition. Returns true if it is gone.
    pub(in crate::broker) fn discard_diskless_log(&mut self, image: &Image, name: &TopicPartition) -> bool {
        let topic = replica_changes::diskless_topic(image, &name.topic, PartitionIndex(name.partition));
        if let Some((topic, dir)) = topic.zip(self.dirs.dir_of(name))
            && self.dirs.log_dir(dir).has_log_of(name, topic)
        {
            // A takeover replaces the contents of a log that stays.
            drop(self.dirs.delete(name));
        }
        self.dirs.dir_of(name).is_none()
    }

    pub(in crate::broker) fn on_log_command(
        &mut self,
        at: SimTime,
        ticket: WalTicket,
        (id, epoch): (PartitionId, LeaderEpoch),
        command: LogCommand,
        out: &mut Vec<Output>,
    ) {
        let mut outcome = Outcome::Rejected;
        if self.is_usable(id) && self.partitions[&id].replica.view().leader_epoch == epoch {
            let log = self.partitions[&id].log.view();
            let flushable_end = log.flushable_end();
            match self.apply_log_command(at, (id, epoch), command, out) {
                Ok(true) => outcome = Outcome::Done,
                Ok(false) => {}
                Err(AppendError::Fault(fault)) => self.on_log_fault(id, &fault, out),
                Err(AppendError::Rejected(why)) => {
                    self.alarm(format!("the WAL has an invalid batch of {id}: {why}"), out)
                }
            }
            if flushable_end != log.flushable_end() {
                self.tiering.wake_leader(id, self.now(at));
            }
        }
        self.complete_wal_step(at, ticket, outcome, out);
    }

    /// Returns false if the command was not applied completely.
    fn apply_log_command(
        &mut self,
        at: SimTime,
        (id, epoch): (PartitionId, LeaderEpoch),
        command: LogCommand,
        out: &mut Vec<Output>,
    ) -> Result<bool, AppendError> {
        let now = self.now(at);
        let local = self.partitions.get_mut(&id).expect("the caller has it");
        match command {
            LogCommand::Restart(_) | LogCommand::Append(_) if local.tiering.deferred_leadership.is_none() => {
                return Ok(false);
            }
            LogCommand::Restart(point) => {
                let start = local.log.log_start().min(point.log_start);
                self.lower_checkpoints(id, start)?;
                let local = self.partitions.get_mut(&id).expect("the caller has it");
                let restarted = local.log.restart_from_remote(&point);
                on_log_replaced(local);
                self.on_truncated(id, out);
                restarted?;
            }
            LogCommand::Append(batches) => {
                out.push(Output::Mark(Mark::WalReplayed));
                let appended = local.log.append_as_follower(&batches, epoch, Self::wall(at));
                on_log_replaced(local);
                return Ok(appended?.size_bytes as usize == batches.len());
            }
            LogCommand::Serve(log_start) => self.end_takeover(at, id, log_start, out)?,
            LogCommand::Confirm(end) => {
                let effects = local.replica.on_wal_confirmed(epoch, LogEnd(end), now);
                self.apply_effects(at, id, effects, out);
            }
            LogCommand::ConfirmLeadership(last) => {
                let effects = local.replica.on_leadership_confirmed(WaiterId(last));
                self.apply_effects(at, id, effects, out);
            }
            LogCommand::Roll => {
                local.log.roll_for_flush(Self::wall(at))?;
                self.sync_soon(at, id, out);
            }
            LogCommand::Evict => self.evict_flushed(id)?,
        }
        Ok(true)
    }

    fn end_takeover(
        &mut self,
        at: SimTime,
        id: PartitionId,
        log_start: ids::Offset,
        out: &mut Vec<Output>,
    ) -> Result<(), AppendError> {
        let now = self.now(at);
        let local = self.partitions.get_mut(&id).expect("the caller has it");
        let Some(assignment) = local.tiering.deferred_leadership.take() else {
            return Ok(());
        };
        let aligned = local.log.end_takeover(log_start);
        let mut effects = local.replica.apply_assignment(assignment, now);
        effects.extend(local.replica.on_log_start_moved(LogStart(local.log.log_start())));
        self.apply_effects(at, id, effects, out);
        self.tiering.wake_leader(id, now);
        self.notify_coordinators(at);
        Ok(aligned?)
    }
}

pub(super) fn on_log_replaced(local: &mut LocalPartition) {
    let bounds = local.log.bounds();
    local.replica.on_log_replaced(LogOffsets {
        start: LogStart(bounds.log_start),
        end: LogEnd(bounds.log_end),
        high_watermark: HighWatermark(bounds.high_watermark),
    });
}
