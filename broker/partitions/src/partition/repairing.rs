//! A partition's side of a repair: the lane announces damage, starts each attempt and installs its result.
//!
//! This module must not read a whole segment, or wait for another replica.

use std::ops::Range;
use std::path::PathBuf;

use broker_core::fetch::WakeReason;
use broker_core::log_trust::Distrust;
use ids::Offset;
use local_log::{CleaningError, RepairScope, RepairStart, ReplacedFiles, SegmentReplacement, Sidecar};
use metadata::loss::LossEvidence;
use tracing::{info, warn};

use super::LocalPartition;
use crate::event::Event;
use crate::fetched_data::FollowerOp;
use crate::fetcher_command::FetcherCommand;
use crate::observer::Change;
use crate::repairs::RepairStep;
use crate::shared::LaneContext;

impl LocalPartition {
    /// Lets the log's readers wake this lane when they meet damage.
    pub(super) fn watch_for_damage(&self) {
        let lane = self.handle.lane.clone();
        let id = self.handle.id;
        self.log
            .on_damage(move || lane.send(Event::Repair(id, Box::new(RepairStep::Notice))));
    }

    /// Runs one step of a repair. The reply is dropped if its task is gone.
    pub(super) fn repair(&mut self, shared: &LaneContext, step: RepairStep) {
        if self.is_offline() || !shared.dirs.owns_name(&self.handle.name, self.handle.id.topic) {
            return;
        }
        self.touch(shared);
        match step {
            RepairStep::Notice => self.notice_damage(shared),
            RepairStep::Review(reply) => {
                self.give_up_gaps_without_copy(shared);
                self.publish_damage(shared);
                let _ = reply.send(());
            }
            RepairStep::Start(scope, reply) => drop(reply.send(self.start_repair(shared, &scope))),
            RepairStep::Finish(mut replacement, reply) => {
                let finished = self.finish_repair(shared, &mut replacement);
                drop(reply.send((replacement, finished)));
            }
            RepairStep::LeaveToFetcher(offsets) => self.leave_to_fetcher(shared, offsets),
            RepairStep::ReportLoss(offsets) => self.report_damaged_records(shared, offsets),
            RepairStep::RewriteSidecar(sidecar, reply) => {
                drop(reply.send(self.rewrite_sidecar(shared, sidecar)))
            }
        }
    }

    /// Starts or ends the repair. Call it after the log may have gained or lost damage or a gap.
    pub(super) fn publish_damage(&self, shared: &LaneContext) {
        let id = self.handle.id;
        let partitions = &shared.partitions;
        if self.is_offline() || self.handle.log.repair_targets().is_empty() {
            if partitions.repairs.end(id) {
                partitions.reports.request_heartbeat();
                if !self.is_offline() {
                    info!(partition = %self.handle.name, "the log needs no more repair");
                }
            }
        } else if partitions.repairs.start(id, shared.now()) {
            shared.outbox.send_to_fetcher(FetcherCommand::Repair(id));
        }
    }

    /// Returns true if a follower must leave a response alone until its repair is done.
    pub(super) fn awaits_repair(&self, shared: &LaneContext, op: &FollowerOp) -> bool {
        let log = &self.handle.log;
        let assignment = self.replica.assignment();
        let isr = &assignment.state.isr;
        match op {
            // The leader would propose it for the ISR after every fetch, and the controller would reject that.
            FollowerOp::Append { .. } => {
                !isr.contains(&assignment.me)
                    && assignment.min_isr.0 <= isr.len()
                    && shared.partitions.repairs.get(self.handle.id).is_some()
                    && log.is_damaged()
            }
            // The truncation would start with the damaged range, and so remove committed offsets.
            FollowerOp::Truncate(end) => log.is_inside_damage(*end),
            FollowerOp::Restart(_) | FollowerOp::RestartFromRemote(_) => false,
        }
    }

    fn notice_damage(&mut self, shared: &LaneContext) {
        self.publish_damage(shared);
        if let Some(repair) = shared.partitions.repairs.get(self.handle.id) {
            repair.changed.notify_one();
        }
        shared.partitions.reports.request_heartbeat();
        if let Err(fault) = self.log.checkpoint_damage() {
            self.handle_fault(shared, "cannot write the segment checkpoint", &fault);
        }
    }

    fn start_repair(&mut self, shared: &LaneContext, scope: &RepairScope) -> Result<RepairStart, String> {
        let started = self.log.start_repair(scope, shared.wall());
        match &started {
            Ok(RepairStart::NeedsSync) => self.sync_in_background(shared),
            Ok(RepairStart::Started(job)) if self.needs_checkpoint(shared, job.offsets()) => {
                shared.dirs.request_checkpoint();
                if shared.dirs.full_dirs().contains(&shared.dirs.id(self.dir)) {
                    return Err("its disk is full".to_owned());
                }
                return Ok(RepairStart::NeedsSync);
            }
            Ok(_) => {}
            Err(fault) => self.handle_fault(shared, "cannot start a repair", fault),
        }
        started.map_err(|fault| fault.to_string())
    }

    /// Returns true if a crash during the repair of these offsets would lose records, with the checkpoints as they are.
    fn needs_checkpoint(&self, shared: &LaneContext, offsets: Range<Offset>) -> bool {
        let name = &self.handle.name;
        // A start takes damage above the recovery point for a torn write, and truncates the intact batches after it.
        if shared.dirs.checkpointed_recovery_point(name, self.dir) < offsets.end {
            return true;
        }
        // A repair does without deleted records, so the log start offset must not move back to them.
        let checkpointed_start = shared.dirs.checkpointed_log_start(name, self.dir);
        checkpointed_start.max(offsets.start) < self.log.log_start().min(offsets.end)
    }

    fn finish_repair(
        &mut self,
        shared: &LaneContext,
        replacement: &mut SegmentReplacement,
    ) -> Result<ReplacedFiles, CleaningError> {
        let finished = self.swap_in(shared, replacement);
        if let Err(CleaningError::Fault(fault)) = &finished {
            self.handle_fault(shared, "cannot install repaired segments", fault);
        }
        self.observe(shared, Change::Repaired);
        self.publish_completeness(shared);
        self.handle.delayed_fetches.wake(WakeReason::RoleChanged);
        finished
    }

    fn swap_in(
        &mut self,
        shared: &LaneContext,
        replacement: &mut SegmentReplacement,
    ) -> Result<ReplacedFiles, CleaningError> {
        let name = &self.handle.name;
        if self.log.first_dirty_offset() > Offset::ZERO {
            // The new segments may be compacted less. A tombstone would then go before the values that it deletes.
            shared.dirs.forget_cleaner_offset(name, self.dir)?;
        }
        let finish = || self.log.finish_repair(replacement);
        let finished = shared.dirs.with_name_owned(name, self.handle.id.topic, finish);
        finished.unwrap_or(Err(CleaningError::Cancelled))
    }

    fn leave_to_fetcher(&mut self, shared: &LaneContext, offsets: Range<Offset>) {
        let Some(repair) = shared.partitions.repairs.get(self.handle.id) else {
            return;
        };
        let is_needed = |target: &Range<Offset>| target.start <= offsets.start && offsets.end <= target.end;
        if self.handle.is_leader() || !self.handle.log.repair_targets().iter().any(is_needed) {
            return;
        }
        repair.state.lock().is_left_to_fetcher = true;
        shared.dirs.distrust(&self.handle.name, Distrust::Incomplete);
        shared.partitions.reports.request_heartbeat();
        if let Err(fault) = self.log.add_gap(offsets) {
            self.handle_fault(shared, "cannot write the segment checkpoint", &fault);
        }
        self.publish_completeness(shared);
    }

    /// Lists each range once, so that an operator's acknowledgement lasts.
    fn report_damaged_records(&self, shared: &LaneContext, offsets: Range<Offset>) {
        let Some(repair) = shared.partitions.repairs.get(self.handle.id) else {
            return;
        };
        let listed = &mut repair.state.lock().listed_as_lost;
        // A record above the high watermark may have been acknowledged with acks=1, or by the leader before this one.
        if !listed.contains(&offsets) {
            listed.push(offsets.clone());
            self.report_loss(shared, LossEvidence::Damage, offsets);
        }
    }

    fn rewrite_sidecar(&mut self, shared: &LaneContext, sidecar: Sidecar) -> Option<PathBuf> {
        match self.log.repair_sidecar(sidecar) {
            Ok(path) => path.inspect(|path| {
                warn!(partition = %self.handle.name, file = %path.display(), "a file was damaged, and is repaired");
            }),
            Err(fault) => {
                self.handle_fault(shared, "cannot repair a file", &fault);
                None
            }
        }
    }
}
