//! The tiered storage work of one partition in one leader epoch, like Kafka's `RLMCopyTask` and `RLMExpirationTask`.
//!
//! ```text
//!  every task interval:  inspect the log ─► commit the log start that retention requires
//!                                        ─► upload segments ─► upload a manifest ─► commit the pointer
//!  in between:           delete dropped objects, sweep for orphans
//!  diskless partitions:  upload each closed segment at once, merge packed segments, and compact the remote log
//! ```
//!
//! The task has one step in flight, and derives the next one from the current image. A commit stays in doubt until the
//! image has a new version of the pointer.

mod cleanup;
mod compaction;
mod compaction_step;
mod context;
mod copy;
mod merge;
mod plan;
mod recovery;
mod unlisted;
mod update;
mod wal_scan;

use std::time::Duration;

use bytes::Bytes;
use config::topic_keys;
use ids::{LeaderEpoch, Moment, Offset, PartitionId};
use metadata::image::Image;
use metadata::record::ConfigResource;
use metadata::remote_log::RemoteLog;
use metadata::tiering::is_enabled;

use self::cleanup::Cleanup;
use self::compaction::Compaction;
pub use self::compaction_step::CompactionStep;
pub use self::context::{LeaderContext, LeaderStep};
use self::copy::Copier;
use self::merge::Merger;
use self::recovery::Recovery;
use self::update::{Update, UpdateKind};
use crate::cache::{RemoteError, UnreadableObject};
use crate::replica::LocalLog;
use crate::settings::RemoteSettings;
use crate::step::Outcome;

/// The longest wait of a task that has unfinished work. Free memory in the cache, for example, wakes no task.
const RECHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The purpose of the step in flight.
#[derive(Clone, Copy, Debug)]
enum InFlight {
    Inspection(Offset),
    Producers(Offset),
    Copy,
    Upload,
    Commit,
    Cleanup,
    Recovery,
    LogRepair,
    Compaction,
    Merge,
    Resignation,
}

/// The state machine of one partition's leader. A process must have only one for each leader epoch.
#[derive(Debug)]
pub struct LeaderTask {
    leader_epoch: LeaderEpoch,
    settings: RemoteSettings,
    /// The pointer as of the last step.
    seen: RemoteLog,
    in_flight: Option<InFlight>,
    paused_until: Moment,
    next_round_at: Moment,
    is_retention_due: bool,
    /// The next round waits until this round's copies are committed or fail. Its retention could otherwise starve them.
    is_turn_of_copies: bool,
    /// The cleanup has had the last request. A sweep can outlast its interval, so the other activities go first now.
    has_cleanup_had_turn: bool,
    has_restored_epochs: bool,
    /// The manifest has no segment that ends at or below this offset.
    trimmed_to: Offset,
    /// The log start offset for which the local log was last rolled.
    rolled_for: Offset,
    /// The producer snapshot at an offset, until its upload starts.
    producers: Option<(Offset, Bytes)>,
    update: Option<Update>,
    copier: Copier,
    cleanup: Cleanup,
    recovery: Recovery,
    merger: Merger,
    compaction: Option<Compaction>,
    is_compaction_due: bool,
    /// The last compaction has failed in the scratch log, and is still needed.
    has_compaction_failed: bool,
    /// A compaction up to this offset has found nothing to clean.
    fruitless_end: Offset,
    must_evict: bool,
    has_log_failed: bool,
    /// The number of steps so far.
    steps: u32,
    problem: Option<UnreadableObject>,
    /// A rebuild or another leader has replaced the pointer, and the shell has not been notified yet.
    was_pointer_replaced: bool,
}

impl LeaderTask {
    /// Returns true if the partition's leader needs a task. After tiering is turned off, the task deletes the objects.
    pub fn is_needed(image: &Image, partition: PartitionId) -> bool {
        // A rollback can lose every pointer of a topic that was tiered in between. Only its configuration shows that.
        let may_have_leftovers = || {
            let resource = ConfigResource::Topic(image.topics[&partition.topic].name.clone());
            image
                .configs
                .get(&resource)
                .is_some_and(|overrides| is_enabled(overrides, topic_keys::REMOTE_LOG_DELETE_ON_DISABLE.name))
        };
        image.remote.logs.contains_key(&partition)
            || image.is_tiered(partition.topic)
            || (image.is_remote_log_stale(partition) && may_have_leftovers())
    }

    /// Creates the task.
    pub fn new(leader_epoch: LeaderEpoch, settings: RemoteSettings, now: Moment) -> Self {
        Self {
            leader_epoch,
            settings,
            seen: RemoteLog::default(),
            in_flight: None,
            paused_until: now,
            next_round_at: now,
            is_retention_due: false,
            is_turn_of_copies: false,
            has_cleanup_had_turn: false,
            has_restored_epochs: false,
            trimmed_to: Offset::ZERO,
            rolled_for: Offset::ZERO,
            producers: None,
            update: None,
            copier: Copier::default(),
            cleanup: Cleanup::new(settings, now),
            recovery: Recovery::default(),
            merger: Merger::default(),
            compaction: None,
            is_compaction_due: false,
            has_compaction_failed: false,
            fruitless_end: Offset::ZERO,
            must_evict: false,
            has_log_failed: false,
            steps: 0,
            problem: None,
            was_pointer_replaced: false,
        }
    }

    /// Returns true once after a rebuild or another leader has replaced the pointer. An object that could not be read may
    /// then no longer be part of the log.
    pub fn take_pointer_replaced(&mut self) -> bool {
        std::mem::take(&mut self.was_pointer_replaced)
    }

    /// Returns the object that keeps the task from making progress, or else one that is missing.
    pub fn problem(&self) -> Option<&UnreadableObject> {
        let blocking = self.problem.as_ref().or(self.merger.problem.as_ref());
        blocking.or(self.cleanup.missing())
    }

    /// Returns the number of segments that wait for their deletion.
    pub fn delete_lag_segments(&self) -> usize {
        self.cleanup.queued_segments()
    }

    /// Returns true while the task needs its scratch log.
    pub fn is_compacting(&self) -> bool {
        self.compaction.is_some()
    }

    /// Returns true from a failure in the scratch log until a compaction succeeds, or none is due.
    pub fn has_compaction_failed(&self) -> bool {
        self.has_compaction_failed
    }

    /// Returns the next step.
    ///
    /// # Panics
    /// If the previous step is not complete.
    pub fn next_step(&mut self, ctx: &mut LeaderContext<'_>) -> LeaderStep {
        assert!(
            self.in_flight.is_none(),
            "a task must have at most one step in flight"
        );
        // A recovery finds the newest manifest by its key, also among those that were written at one metadata offset.
        self.steps = self.steps.wrapping_add(1);
        ctx.random = (u64::from(self.steps) << 32) | (ctx.random >> 33);
        if !ctx.is_serving && ctx.is_diskless() {
            ctx.local = LocalLog::default();
        }
        self.observe_pointer(ctx.log(), ctx.now);
        if ctx.now < self.paused_until {
            return LeaderStep::Wait(self.paused_until);
        }
        let mut wait = self.settings.task_interval;
        match self.plan(ctx) {
            Ok(Some((in_flight, step))) => {
                self.in_flight = Some(in_flight);
                return step;
            }
            Ok(None) => self.problem = None,
            Err(RemoteError::Pending) => wait = wait.min(RECHECK_INTERVAL),
            Err(RemoteError::Unreadable(object)) => {
                self.problem = Some(object);
                self.recovery.start_again();
                self.abandon_compaction(ctx.now);
                if !ctx.is_serving {
                    // The partition is offline until the object is back.
                    wait = self.settings.failure_pause();
                }
                self.paused_until = ctx.now.after(wait);
            }
        }
        let timers = self
            .cleanup
            .timers()
            .chain([self.next_round_at])
            .filter(|at| ctx.now < *at);
        LeaderStep::Wait(timers.fold(ctx.now.after(wait), Moment::min))
    }

    /// Records the outcome of the step in flight.
    pub fn complete(&mut self, outcome: Outcome, now: Moment) {
        let Some(in_flight) = self.in_flight.take() else {
            return;
        };
        self.is_turn_of_copies &=
            !matches!(outcome, Outcome::Failed | Outcome::Rejected | Outcome::Throttled);
        self.has_log_failed = matches!(
            (in_flight, &outcome),
            (
                InFlight::Inspection(_) | InFlight::Producers(_) | InFlight::Copy,
                Outcome::Rejected
            )
        );
        match (in_flight, outcome, &mut self.update) {
            (InFlight::Compaction, outcome, _) => self.continue_compaction(outcome, now),
            (InFlight::Merge, outcome, _) => {
                if !self.merger.complete(outcome, &self.settings, now) {
                    self.cleanup.request_sweep(now);
                }
            }
            (InFlight::Cleanup, outcome, _) => self.cleanup.complete(outcome, now),
            (InFlight::Recovery, outcome, _) => self.recovery.complete(outcome),
            (InFlight::Inspection(from), Outcome::Inspected(tail), _) => {
                self.copier.tail = Some((from, tail))
            }
            (InFlight::Producers(offset), Outcome::Read(Some(snapshot)), _) => {
                self.producers = Some((offset, snapshot));
            }
            (InFlight::Copy, Outcome::Copied(segment), _) => self.copier.on_copied(segment, now),
            (InFlight::Upload, Outcome::Done, Some(update)) => {
                update.uploads.pop();
            }
            (InFlight::Upload, Outcome::Packed(position), Some(update)) => {
                update.on_manifest_packed(position)
            }
            (InFlight::Copy | InFlight::Upload, Outcome::Failed, _) => {
                self.update = None;
                self.cleanup.request_sweep(now);
            }
            (InFlight::Commit, Outcome::Done, Some(update)) => update.is_accepted = true,
            (InFlight::Commit, Outcome::Failed, _)
            | (InFlight::LogRepair, Outcome::Done, _)
            | (_, Outcome::Throttled, _) => {}
            (InFlight::Commit, _, _) => {
                // An earlier attempt may have been accepted. No sweep starts until the pointer has changed.
                self.cleanup.required_version = self.cleanup.required_version.max(self.seen.version.next());
                self.abandon_uploads(now);
                self.paused_until = now.after(self.settings.task_interval);
            }
            _ => {
                self.paused_until = now.after(self.settings.failure_pause());
                self.copier.tail = None;
            }
        }
    }

    fn observe_pointer(&mut self, log: RemoteLog, now: Moment) {
        let before = std::mem::replace(&mut self.seen, log);
        if before.version == log.version {
            return;
        }
        self.paused_until = now;
        self.recovery = Recovery::default();
        self.problem = None;
        let is_own = |update: &Update| {
            update.log
                == RemoteLog {
                    version: before.version,
                    ..log
                }
        };
        let Some(update) = self.update.take().filter(is_own) else {
            self.trimmed_to = Offset::ZERO;
            self.was_pointer_replaced = true;
            self.merger.problem = None;
            return self.abandon_uploads(now);
        };
        if log.manifest.is_some() && log.manifest != before.manifest {
            self.copier.staged.clear();
        }
        match update.kind {
            UpdateKind::Ordinary => {}
            UpdateKind::Compaction => {
                self.compaction = None;
                self.has_compaction_failed = false;
                self.must_evict = true;
            }
            UpdateKind::Merge => _ = self.merger.stop(),
        }
        if update.needs_sweep {
            self.cleanup.request_sweep(now);
        }
        self.cleanup.add(update.dropped, log.version, now);
    }

    fn continue_compaction(&mut self, outcome: Outcome, now: Moment) {
        self.has_compaction_failed |= outcome == Outcome::Rejected;
        match &mut self.compaction {
            Some(compaction) if compaction.is_fruitless(&outcome) => {
                self.fruitless_end = compaction.end.offset;
                self.compaction = None;
            }
            Some(compaction) if outcome != Outcome::Rejected => compaction.complete(outcome),
            _ => self.abandon_compaction(now),
        }
    }

    fn abandon_compaction(&mut self, now: Moment) {
        if self.compaction.take().is_some() {
            self.cleanup.request_sweep(now);
        }
    }

    fn abandon_uploads(&mut self, now: Moment) {
        self.update = None;
        self.copier = Copier::default();
        self.compaction = None;
        self.merger.stop();
        self.cleanup.request_sweep(now);
    }
}
