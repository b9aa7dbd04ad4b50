//! Chooses the next step of a leader's task, most urgent first.

use ids::Offset;
use local_log::LogTail;
use metadata::remote_log::{RemoteChange, RemoteLog};
use metadata::wal::{LeaderRequest, WalRequest};

use super::compaction::Compaction;
use super::context::{LeaderContext, LeaderStep};
use super::merge::MergeStep;
use super::recovery::RecoveryStep;
use super::update::Update;
use super::{InFlight, LeaderTask};
use crate::cache::RemoteError;
use crate::format::{CopyJob, Manifest};
use crate::mutants::{self, Mutant};

type Planned = Result<Option<(InFlight, LeaderStep)>, RemoteError>;

impl LeaderTask {
    pub(super) fn plan(&mut self, ctx: &mut LeaderContext<'_>) -> Planned {
        if let Some(update) = self.update.take() {
            return self.continue_update(ctx, update);
        }
        let log = ctx.log();
        let is_stale = ctx.image.is_remote_log_stale(ctx.partition);
        if !ctx.image.is_tiered(ctx.partition.topic) && (is_stale || log.manifest.is_some()) {
            // A rollback has lost either the record that emptied the pointer, or one that turned tiering on. The operator
            // who resumes retention confirms that the topic is not tiered.
            if ctx.image.is_retention_paused(ctx.partition.topic) {
                return Ok(None);
            }
            let empty = RemoteLog {
                version: log.version,
                ..RemoteLog::default()
            };
            return self.continue_update(ctx, Update::for_log_start(empty, Offset::ZERO));
        }
        if is_stale {
            require_store(ctx)?;
            return match self.recovery.next_step(ctx)? {
                RecoveryStep::Request(request) => Ok(Some((InFlight::Recovery, LeaderStep::Store(request)))),
                RecoveryStep::Finished(update) => {
                    // The merge reads every packed segment, and so reports the one that is missing.
                    self.merger.is_urgent = self.recovery.lacks_pack();
                    self.continue_update(ctx, *update)
                }
            };
        }
        if ctx.is_diskless() && (!ctx.is_serving || self.has_log_failed) {
            // The takeover builds the local log. After a failure the next one does, from the write-ahead log.
            let resign = RemoteChange::Wal(WalRequest::Leader(
                ctx.partition,
                self.leader_epoch,
                LeaderRequest::Resign,
            ));
            return Ok(ctx
                .is_serving
                .then_some((InFlight::Resignation, LeaderStep::Commit(resign))));
        }
        if std::mem::take(&mut self.must_evict) {
            return Ok(Some((InFlight::LogRepair, LeaderStep::Evict)));
        }
        if !ctx.is_serving {
            let point = ctx.reader().restart_point(log.end)?;
            return Ok(Some((InFlight::LogRepair, LeaderStep::Restart(point))));
        }
        if ctx.has_only_producers() {
            if let Some(step) = self.plan_producers(ctx)? {
                return Ok(Some(step));
            }
            return self.plan_round(ctx);
        }
        // Only the pointer keeps the log start offset of a diskless partition.
        let has_new_start =
            log.start < ctx.local.log_start && ctx.is_diskless() && self.copier.staged.is_empty();
        if has_new_start || (log.manifest.is_some() && log.end <= ctx.local.log_start) {
            return self.continue_update(ctx, Update::for_log_start(log, ctx.local.log_start));
        }
        self.plan_round(ctx)
    }

    /// Stores the producer snapshot at the log start offset, unless the next copy brings a later one.
    fn plan_producers(&mut self, ctx: &mut LeaderContext<'_>) -> Planned {
        let log = ctx.log();
        let start = ctx.log_start();
        let is_stored = log.keeps_only_producers() && log.end == start && log.size_bytes == 0;
        if is_stored || start == Offset::ZERO || start < ctx.local.flushable_end || !ctx.is_store_verified {
            return Ok(None);
        }
        if ctx.local.flushable_end < start {
            let must_roll = std::mem::replace(&mut self.rolled_for, start) != start;
            return Ok(must_roll.then_some((InFlight::LogRepair, LeaderStep::Roll)));
        }
        match self.producers.take() {
            Some((offset, snapshot)) if offset == start => {
                let update = Update::for_producers(ctx, snapshot)?;
                self.continue_update(ctx, update)
            }
            _ => Ok(Some((
                InFlight::Producers(start),
                LeaderStep::ReadProducers(start),
            ))),
        }
    }

    fn continue_update(&mut self, ctx: &LeaderContext<'_>, update: Update) -> Planned {
        let update = self.update.insert(update);
        let change = RemoteChange::Log {
            partition: ctx.partition,
            leader_epoch: self.leader_epoch,
            log: update.log,
        };
        match (update.uploads.last(), &update.unpacked_manifest) {
            (Some(upload), _) => Ok(Some((InFlight::Upload, LeaderStep::Store(upload.clone())))),
            (None, Some((item, _))) => Ok(Some((InFlight::Upload, LeaderStep::Pack(item.clone())))),
            (None, None) if update.is_accepted => Err(RemoteError::Pending),
            (None, None) => Ok(Some((InFlight::Commit, LeaderStep::Commit(change)))),
        }
    }

    fn plan_round(&mut self, ctx: &mut LeaderContext<'_>) -> Planned {
        if self.copier.is_obsolete(ctx) {
            self.abandon_uploads(ctx.now);
        }
        let position = self.copier.position(ctx);
        if self.next_round_at <= ctx.now && !self.is_turn_of_copies {
            self.next_round_at = ctx.now.after(self.settings.task_interval);
            self.is_retention_due = true;
            self.is_turn_of_copies = true;
            self.copier.tail = None;
            self.is_compaction_due = true;
        }
        let must_flush = position < ctx.local.flushable_end && ctx.is_diskless();
        let is_current =
            |(from, tail): &(Offset, LogTail)| *from == position && (tail.closed.is_some() || !must_flush);
        let Some((_, tail)) = self.copier.tail.filter(is_current) else {
            return Ok(Some((
                InFlight::Inspection(position),
                LeaderStep::Inspect(position),
            )));
        };
        // An activity that waits for the store does not hold up the others.
        let mut idle = Ok(None);
        for activity in [
            Self::plan_epochs,
            Self::plan_retention,
            Self::plan_cleanup_in_turn,
            Self::plan_merge,
            Self::plan_copy,
            Self::plan_compaction,
        ] {
            match activity(self, ctx, tail) {
                Ok(Some(step)) => return Ok(Some(step)),
                waiting => idle = idle.and(waiting),
            }
        }
        self.is_turn_of_copies = false;
        match self.plan_cleanup(ctx, tail) {
            Ok(Some(step)) => Ok(Some(step)),
            waiting => idle.and(waiting),
        }
    }

    fn plan_epochs(&mut self, ctx: &mut LeaderContext<'_>, _: LogTail) -> Planned {
        let local = &ctx.local;
        if self.has_restored_epochs
            || !local.has_remote_records()
            || local.epochs.epoch_for_offset(local.log_start).is_some()
        {
            return Ok(None);
        }
        let epochs = ctx.reader().manifest()?.epochs.clone();
        self.has_restored_epochs = true;
        Ok(Some((InFlight::LogRepair, LeaderStep::RestoreEpochs(epochs))))
    }

    fn plan_retention(&mut self, ctx: &mut LeaderContext<'_>, tail: LogTail) -> Planned {
        let log = ctx.log();
        if !self.is_retention_due || log.manifest.is_none() || ctx.has_only_producers() {
            self.is_retention_due = false;
            return Ok(None);
        }
        let mut uncopied_bytes = self.copier.staged_bytes() + tail.size_bytes;
        if mutants::is_selected(Mutant::RetentionCountsTwice) {
            let manifest = ctx.reader().manifest()?;
            let in_both = manifest
                .segments
                .iter()
                .filter(|entry| ctx.local.local_start < entry.summary.end);
            uncopied_bytes += in_both.map(|entry| entry.summary.size_bytes).sum::<u64>();
        }
        let policy = ctx.policy;
        let log_start = ctx.log_start();
        let wall_ms = ctx.wall_ms;
        let start = match ctx.reader().expiry(policy, log_start, uncopied_bytes, wall_ms) {
            Err(_) if log.start < log_start => log_start,
            expiry => expiry?.start,
        };
        self.is_retention_due = false;
        if start <= log.start {
            return Ok(None);
        }
        self.continue_update(ctx, Update::for_expiry(ctx, start))
    }

    fn plan_cleanup_in_turn(&mut self, ctx: &mut LeaderContext<'_>, tail: LogTail) -> Planned {
        if std::mem::take(&mut self.has_cleanup_had_turn) {
            return Ok(None);
        }
        self.plan_cleanup(ctx, tail)
    }

    fn plan_cleanup(&mut self, ctx: &mut LeaderContext<'_>, _: LogTail) -> Planned {
        require_store(ctx)?;
        if self.cleanup.is_sweep_due(ctx.now) && ctx.log().version < self.cleanup.required_version {
            return self.continue_update(ctx, Update::for_pointer(ctx.log()));
        }
        let compacted = self
            .compaction
            .as_ref()
            .map_or(&[][..], |compaction| &compaction.staged);
        let request = self
            .cleanup
            .next_request(ctx, [&self.copier.staged, compacted, self.merger.staged()]);
        self.has_cleanup_had_turn = request.is_some();
        Ok(request.map(|request| (InFlight::Cleanup, LeaderStep::Store(request))))
    }

    /// A merge and a compaction exclude each other, because each replaces whole segments.
    fn plan_merge(&mut self, ctx: &mut LeaderContext<'_>, _: LogTail) -> Planned {
        require_store(ctx)?;
        if self.merger.is_obsolete(ctx) && self.merger.stop() {
            self.cleanup.request_sweep(ctx.now);
        }
        if self.compaction.is_some() || !self.copier.staged.is_empty() {
            return Ok(None);
        }
        match self.merger.next_step(ctx)? {
            Some(MergeStep::Execute(step)) => Ok(Some((InFlight::Merge, step))),
            Some(MergeStep::Commit(update)) => self.continue_update(ctx, update),
            None => Ok(None),
        }
    }

    fn plan_copy(&mut self, ctx: &mut LeaderContext<'_>, tail: LogTail) -> Planned {
        require_store(ctx)?;
        if let Some(job) = tail.closed.and_then(|segment| self.copier.next_job(ctx, segment)) {
            let is_packed = self.copier.can_pack(ctx, tail)?;
            // The broker reserves this much memory for the upload.
            let max_bytes = job.max_bytes.min(tail.size_bytes.try_into().unwrap_or(u32::MAX));
            let job = CopyJob {
                is_packed,
                max_bytes,
                ..job
            };
            return Ok(Some((InFlight::Copy, LeaderStep::Copy(job))));
        }
        if self.copier.is_within_segment()
            || (self.copier.staged.is_empty() && !self.has_expired_entries(ctx)?)
        {
            return Ok(None);
        }
        let manifest = Manifest::clone(&*ctx.live_manifest()?);
        let mut update = Update::for_manifest(ctx, manifest, &self.copier.staged)?;
        update.needs_sweep |= ctx.has_only_producers() && ctx.log().manifest.is_some();
        self.is_turn_of_copies = false;
        self.continue_update(ctx, update)
    }

    fn plan_compaction(&mut self, ctx: &mut LeaderContext<'_>, _: LogTail) -> Planned {
        require_store(ctx)?;
        if self
            .compaction
            .take_if(|compaction| compaction.is_obsolete(ctx))
            .is_some()
        {
            self.cleanup.request_sweep(ctx.now);
        }
        if let Some(policy) = ctx.policy.compaction
            && self.is_compaction_due
            && self.compaction.is_none()
            && !self.merger.is_running()
        {
            self.compaction = Compaction::start(ctx, policy, self.fruitless_end)?;
            self.is_compaction_due = false;
            self.has_compaction_failed &= self.compaction.is_some();
        }
        self.has_compaction_failed &= ctx.policy.compaction.is_some();
        let Some(compaction) = &mut self.compaction else {
            return Ok(None);
        };
        match compaction.next_step(ctx)? {
            Some(step) => Ok(Some((InFlight::Compaction, step))),
            None if !self.copier.staged.is_empty() => Err(RemoteError::Pending),
            None => {
                let update = compaction.update(ctx)?;
                self.continue_update(ctx, update)
            }
        }
    }

    fn has_expired_entries(&mut self, ctx: &mut LeaderContext<'_>) -> Result<bool, RemoteError> {
        let start = ctx.log().start;
        if start <= self.trimmed_to || ctx.has_only_producers() {
            return Ok(false);
        }
        let mut reader = ctx.reader();
        let has_expired = reader
            .manifest()?
            .pages
            .first()
            .is_some_and(|page| page.summary.end <= start)
            || reader
                .find_segment(
                    |summary| summary.start < start,
                    |segment| segment.summary.end <= start,
                )?
                .is_some();
        if !has_expired {
            self.trimmed_to = start;
        }
        Ok(has_expired)
    }
}

/// Nothing is written to or deleted from a store that may belong to another cluster.
fn require_store(ctx: &LeaderContext<'_>) -> Result<(), RemoteError> {
    if ctx.is_store_verified {
        Ok(())
    } else {
        Err(RemoteError::Pending)
    }
}
