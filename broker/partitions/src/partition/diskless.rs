//! Applies the commands of the write-ahead log (WAL) to a diskless partition, and reports its appends to the WAL.

use std::sync::Arc;

use broker_core::offsets::{LogEnd, LogStart};
use broker_core::produce::{Acks, WaiterId};
use ids::{LeaderEpoch, Offset};
use local_log::{AppendError, AppendInfo, AppendOutcome};
use metadata::internal_topics::TRANSACTION_STATE_TOPIC;
use remote_log::{Appended, LeadershipCheck, LogCommand};
use tokio::sync::oneshot;
use tracing::error;
use wire::batch::Batch;

use super::LocalPartition;
use crate::convert;
use crate::delayed_produce::{AppendState, DelayedProduce};
use crate::observer::Change;
use crate::outbox::PendingDeletion;
use crate::shared::LaneContext;
use crate::waiter::Waiter;

impl LocalPartition {
    pub(super) fn report_to_wal(&self, shared: &LaneContext, batch: &Batch, appended: AppendInfo) {
        let assignment = self.replica.assignment();
        if assignment.is_diskless() && appended.outcome == AppendOutcome::Written {
            shared.outbox.wal.push(Appended {
                partition: self.handle.id,
                leader_epoch: assignment.state.leader_epoch,
                offsets: appended.first_offset..appended.last_offset.next(),
                size_bytes: appended.size_bytes,
                is_urgent: batch.header.attributes.is_control()
                    || self.handle.name.topic == TRANSACTION_STATE_TOPIC,
            });
        }
    }

    /// Reports a failed append. A rejection that a newer leader might not share waits for a leadership check.
    pub(super) fn report_failure(
        &mut self,
        shared: &LaneContext,
        error: AppendError,
        acks: Acks,
        (delayed, index): (Arc<DelayedProduce>, usize),
    ) {
        let waiter = shared.new_waiter_id();
        let log_start = self.log.log_start();
        if let AppendError::Rejected(refusal) = &error
            && refusal.may_be_outdated()
            && let Some(leader_epoch) = self.replica.await_leadership_check(waiter, acks)
        {
            let refusal = refusal.clone();
            delayed.report(
                index,
                AppendState::CheckingLeadership {
                    refusal,
                    log_start,
                    waiter,
                },
            );
            self.waiters.insert(waiter, Waiter::Produce(delayed, index));
            shared.outbox.wal.push_check(LeadershipCheck {
                partition: self.handle.id,
                leader_epoch,
                id: waiter.0,
            });
        } else {
            delayed.report(index, AppendState::Failed { error, log_start });
        }
    }

    pub(super) fn on_log_command(
        &mut self,
        shared: &LaneContext,
        epoch: LeaderEpoch,
        command: LogCommand,
        done: oneshot::Sender<()>,
    ) {
        if self.is_offline() || self.replica.view().leader_epoch != epoch {
            return;
        }
        self.touch(shared);
        let flushable_end = self.handle.log.flushable_end();
        match self.apply_log_command(shared, epoch, command) {
            // The caller may be gone.
            Ok(true) => _ = done.send(()),
            Ok(false) => {}
            Err(AppendError::Fault(fault)) => {
                self.handle_fault(shared, "cannot write the log of a diskless partition", &fault)
            }
            Err(AppendError::Rejected(why)) => {
                error!(partition = %self.handle.name, %why, "the write-ahead log has an invalid batch")
            }
        }
        if flushable_end != self.handle.log.flushable_end() {
            self.handle.remote.changed.notify_waiters();
        }
    }

    /// Returns false if the command was not applied completely.
    fn apply_log_command(
        &mut self,
        shared: &LaneContext,
        epoch: LeaderEpoch,
        command: LogCommand,
    ) -> Result<bool, AppendError> {
        match command {
            LogCommand::Restart(_) | LogCommand::Append(_) if self.deferred_leadership.is_none() => {
                return Ok(false);
            }
            LogCommand::Restart(point) => {
                self.checkpoint_truncation(shared, self.log.log_start().min(point.log_start))?;
                let restarted = self.log.restart_from_remote(&point);
                self.replica
                    .on_log_replaced(convert::log_offsets(self.log.bounds()));
                self.observe(shared, Change::Truncated);
                self.publish_damage(shared);
                restarted?;
            }
            LogCommand::Append(batches) => {
                shared.dirs.admit_records(self.dir, batches.len())?;
                let appended = self.log.append_as_follower(&batches, epoch, shared.wall());
                self.replica
                    .on_log_replaced(convert::log_offsets(self.log.bounds()));
                return Ok(appended?.size_bytes as usize == batches.len());
            }
            LogCommand::Serve(log_start) => self.end_takeover(shared, log_start)?,
            LogCommand::Confirm(end) => {
                let effects = self.replica.on_wal_confirmed(epoch, LogEnd(end), shared.now());
                self.apply_effects(shared, effects);
            }
            LogCommand::ConfirmLeadership(last) => {
                let effects = self.replica.on_leadership_confirmed(WaiterId(last));
                self.apply_effects(shared, effects);
            }
            LogCommand::Roll => {
                self.log.roll_for_flush(shared.wall())?;
                // Nothing waits for this sync. It removes the roll marker.
                self.sync_in_background(shared);
            }
            LogCommand::Evict => {
                let paths = self
                    .log
                    .evict_flushed()?
                    .into_iter()
                    .flat_map(|segment| segment.paths)
                    .collect();
                shared
                    .outbox
                    .remove_later(self.log.config().file_delete_delay, PendingDeletion::Files(paths));
            }
        }
        Ok(true)
    }

    fn end_takeover(&mut self, shared: &LaneContext, log_start: Offset) -> Result<(), AppendError> {
        let Some(assignment) = self.deferred_leadership.take() else {
            return Ok(());
        };
        // Readers must see the final offsets as soon as they see the role.
        let aligned = self.log.end_takeover(log_start);
        let effects = self.replica.apply_assignment(*assignment, shared.now());
        self.apply_effects(shared, effects);
        self.on_log_start_moved(shared, LogStart(self.log.log_start()));
        shared.outbox.wal.taken_over.notify_one();
        shared.outbox.wal.serving.notify_waiters();
        Ok(aligned?)
    }
}
