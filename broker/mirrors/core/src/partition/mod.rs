//! The state machine that mirrors one partition during one local leader epoch.
//!
//! ```text
//!                              ┌───────────────────────────┐
//!                              ▼                           │
//!  Locating ─► Comparing ─► Fetching ─► (CheckingGap) ─► Writing
//!     ▲            │           │              │            │
//!     └────────────┴───────────┴──────────────┴────────────┘  the offsets do not fit, or a step has failed
//!                  └───────────┴──────────────┴─► Stopped     the source has other records, or may lack a marker
//! ```
//!
//! It keeps nothing on disk. The local log is the only progress, so a new leader starts with `Locating`.

mod fetch;
mod gaps;
mod phase;

use std::collections::VecDeque;
use std::ops::Range;
use std::time::Duration;

use ids::{LeaderEpoch, Moment, Offset, TopicId};
use local_log::LogBounds;
use metadata::mirror::StopCause;

use self::gaps::{GapWatch, Risk};
use self::phase::{PendingWrite, Phase, Position};
use crate::mutants::{self, Mutant};
use crate::overlap;
use crate::problem::Problem;
use crate::progress::Progress;
use crate::step::{LocalEnd, SourceLeader, SourceOffsets, SourcePartition, Step, StepId, Write};

/// The bytes that a leader may be ahead of its followers before it waits for them. They fetch this much at a time.
const UNCOMMITTED_BYTES_MAX: usize = 1 << 20;

/// The mirror of one partition.
#[derive(Debug)]
pub struct MirrorPartition {
    source_id: Option<TopicId>,
    /// `None` after a failure, until the source's metadata names a leader again.
    leader: Option<SourceLeader>,
    /// The highest leader epoch of the source that its metadata has shown.
    newest_epoch: Option<LeaderEpoch>,
    phase: Phase,
    step_id: StepId,
    progress: Progress,
    /// The end offset and size of each write above the high watermark.
    uncommitted: VecDeque<(Offset, usize)>,
    /// A single response can be outdated or inconsistent, so these causes must be found twice.
    suspected: Option<StopCause>,
    gaps: GapWatch,
    /// The first gap that may have had a tombstone.
    stale_from: Option<Offset>,
    /// Nothing is written behind that gap until the metadata has it, because the next leader would not see it.
    is_stale_recorded: bool,
}

impl MirrorPartition {
    /// Creates the state of a new local leader. `source_id` is the topic ID that the source must have, and
    /// `copy_started_ms` is from [`metadata::mirror::MirrorImage::copy_started_ms`].
    #[must_use]
    pub fn new(source_id: Option<TopicId>, copy_started_ms: Option<i64>) -> Self {
        Self {
            source_id,
            leader: None,
            newest_epoch: None,
            phase: Phase::Locating,
            step_id: StepId::default(),
            progress: Progress::default(),
            uncommitted: VecDeque::new(),
            suspected: None,
            gaps: GapWatch::new(copy_started_ms),
            stale_from: None,
            is_stale_recorded: false,
        }
    }

    /// Returns the leader to which the next request goes.
    #[must_use]
    pub fn source_leader(&self) -> Option<SourceLeader> {
        self.leader
    }

    /// Returns the lag and the current problem.
    #[must_use]
    pub fn progress(&self) -> &Progress {
        &self.progress
    }

    /// Returns true if the local log is known to be a prefix of the source's.
    #[must_use]
    pub fn is_verified(&self) -> bool {
        matches!(
            self.phase,
            Phase::Fetching(_) | Phase::CheckingGap(..) | Phase::Writing(_)
        )
    }

    /// Returns the reason why the partition cannot continue.
    #[must_use]
    pub fn stop_cause(&self) -> Option<StopCause> {
        match self.phase {
            Phase::Stopped(cause) => Some(cause),
            _ => None,
        }
    }

    /// Returns the offset from which this leader may have missed a tombstone.
    #[must_use]
    pub fn stale_from(&self) -> Option<Offset> {
        self.stale_from
    }

    /// Completes [`Step::MarkStale`].
    pub fn on_stale_recorded(&mut self) {
        self.is_stale_recorded = true;
        self.assert_invariants();
    }

    /// Applies the result of [`Step::DescribeTombstoneRetention`].
    pub fn on_tombstone_retention(&mut self, retention: Duration, now: Moment) {
        self.gaps.on_retention(retention, now);
        self.assert_invariants();
    }

    /// Returns true if the partition waits for [`Self::on_metadata`].
    #[must_use]
    pub fn needs_metadata(&self, now: Moment) -> bool {
        self.leader.is_none() && self.stop_cause().is_none() && !self.progress.is_backing_off(now)
    }

    /// Returns the offset to which the local log start offset must move.
    #[must_use]
    pub fn next_log_start(&self, local: LogBounds) -> Option<Offset> {
        let start = self.progress.source?.log_start.min(local.high_watermark);
        (self.is_verified() && local.log_start < start).then_some(start)
    }

    /// Returns what to do now.
    pub fn next_step(&mut self, local: LogBounds, now: Moment) -> (StepId, Step) {
        while self
            .uncommitted
            .pop_front_if(|(end, _)| *end <= local.high_watermark)
            .is_some()
        {}
        self.check_open_transaction(local);
        self.gaps.on_step(local.last_stable);
        let gap_step = self.check_gap(local, now);
        let leader = if self.progress.is_backing_off(now) {
            None
        } else {
            self.leader
        };
        let step = match (&self.phase, leader) {
            (Phase::Stopped(cause), _) => Step::Stop(*cause),
            (_, None) => Step::Wait,
            // A partition whose followers are stuck would only fetch what it cannot write.
            (Phase::Locating, _) if local.high_watermark < local.log_end => Step::Wait,
            (Phase::Locating, Some(leader)) => Step::ListOffsets(leader),
            (Phase::Comparing { offset, .. }, Some(leader)) => Step::Fetch {
                leader,
                offset: *offset,
                last_fetched_epoch: None,
            },
            (Phase::Fetching(at), Some(leader)) => Step::Fetch {
                leader,
                offset: at.fetch_offset,
                last_fetched_epoch: if mutants::is_selected(Mutant::MirrorSendsNoEpoch) {
                    None
                } else {
                    at.last_epoch
                },
            },
            (Phase::CheckingGap(..), _) => gap_step,
            (Phase::Writing(write), _) => Step::Write(Write {
                log_end: write.log_end,
                batches: write.batches.clone(),
                awaits_followers: self.uncommitted.iter().map(|(_, size)| size).sum::<usize>()
                    > UNCOMMITTED_BYTES_MAX,
            }),
        };
        self.assert_invariants();
        (self.step_id, step)
    }

    /// Applies the source's metadata. `None` means that it does not list the partition.
    pub fn on_metadata(&mut self, found: Option<SourcePartition>, now: Moment) {
        let ids = self.source_id.zip(found.and_then(|found| found.topic_id));
        if ids.is_some_and(|(expected, actual)| expected != actual)
            && !mutants::is_selected(Mutant::MirrorIgnoresTopicId)
        {
            self.fail(Problem::Missing, now);
            return self.suspect(StopCause::Recreated);
        }
        if self.suspected == Some(StopCause::Recreated) {
            self.suspected = None;
        }
        match (found.map(|found| found.leader), self.leader) {
            // The broker that responded may be behind. If the known leader is gone, its next request fails.
            (Some(Some(new)), Some(known)) if new.epoch <= known.epoch => {}
            (Some(Some(new)), _) => {
                self.leader = Some(new);
                self.newest_epoch = self.newest_epoch.max(Some(new.epoch));
                self.step_id.0 += 1;
            }
            (_, Some(_)) => {}
            (Some(None), None) => self.fail(Problem::NoLeader, now),
            (None, None) => self.fail(Problem::Missing, now),
        }
        self.assert_invariants();
    }

    /// Records that the source's metadata cannot be fetched.
    pub fn on_metadata_failed(&mut self, reason: &str, now: Moment) {
        if self.needs_metadata(now) {
            self.fail(Problem::Source(reason.to_owned()), now);
        }
        self.assert_invariants();
    }

    /// Applies the result of [`Step::ListOffsets`].
    pub fn on_offsets(
        &mut self,
        step_id: StepId,
        source: Range<Offset>,
        local: LocalEnd,
        now: (Moment, i64),
    ) {
        if step_id != self.step_id {
            return;
        }
        // Retention may have run between the two requests.
        let start = source.start;
        let end = source.end.max(source.start);
        self.progress.source = Some(SourceOffsets {
            log_start: start,
            last_stable: start,
            high_watermark: end,
        });
        let last = local.last_batch.filter(|header| !overlap::is_placeholder(header));
        self.progress
            .on_synced_until(last.map_or(-1, |header| header.max_timestamp), now.1);
        let comparable = if start < local.offset { last } else { None };
        self.gaps.on_located(comparable.as_ref(), now);
        if end < local.offset {
            if mutants::is_selected(Mutant::MirrorTrustsStaleLeader) {
                return self.enter(Phase::Stopped(StopCause::Truncated(local.offset)));
            }
            return self.fail(
                Problem::SourceIsShorter {
                    source_end: end,
                    mirrored_end: local.offset,
                },
                now.0,
            );
        }
        let position = Position {
            log_end: local.offset,
            fetch_offset: local.offset.max(start),
            last_epoch: None,
        };
        self.enter(match comparable {
            Some(last) if !mutants::is_selected(Mutant::MirrorSkipsComparison) => Phase::Comparing {
                last,
                offset: start.max(Offset(last.base_offset)),
            },
            _ if local.offset < start && start == end => Phase::Writing(PendingWrite {
                log_end: local.offset,
                batches: overlap::placeholder(end),
                next: Position {
                    log_end: end,
                    ..position
                },
            }),
            _ => Phase::Fetching(position),
        });
        self.assert_invariants();
    }

    /// Records the source's latest offset, which was listed for a promotion.
    pub fn on_latest_offset(&mut self, latest: Offset) {
        if let Some(source) = &mut self.progress.source {
            source.high_watermark = source.high_watermark.max(latest);
        }
        self.assert_invariants();
    }

    /// Applies the result of [`Step::Write`]: the new log end offset, or the reason why nothing was written.
    pub fn on_written(&mut self, step_id: StepId, result: Result<Offset, String>, now: Moment) {
        let (next, size) = match &self.phase {
            Phase::Writing(write) if step_id == self.step_id => (write.next, write.batches.len()),
            _ => return,
        };
        match result {
            Ok(end) if end == next.log_end => {
                self.uncommitted.push_back((end, size));
                self.progress.on_success();
                self.enter(Phase::Fetching(next));
            }
            Ok(_) => self.enter(Phase::Locating),
            Err(reason) => {
                self.enter(Phase::Locating);
                self.fail(Problem::Local(reason), now);
            }
        }
        self.assert_invariants();
    }

    /// Records that a step has failed.
    pub fn on_failed(&mut self, step_id: StepId, problem: Problem, now: Moment) {
        if step_id == self.step_id {
            self.fail(problem, now);
        }
        self.assert_invariants();
    }

    /// Ends the check of a gap, or returns the step that it waits for. A missed marker stops the partition, because the
    /// producer's next marker would end the open transaction with its own outcome.
    fn check_gap(&mut self, local: LogBounds, now: Moment) -> Step {
        let Phase::CheckingGap(write, gap) = &self.phase else {
            return Step::Wait;
        };
        match self.gaps.risk(*gap, local, now) {
            Risk::NeedsRetention => return Step::DescribeTombstoneRetention,
            Risk::NeedsCommit => {}
            Risk::Marker(first) => self.enter(Phase::Stopped(StopCause::MissedMarker(first))),
            Risk::Tombstone if !self.is_stale_recorded => {
                return Step::MarkStale(*self.stale_from.get_or_insert(gap.offset));
            }
            Risk::None | Risk::Tombstone => self.enter(Phase::Writing(write.clone())),
        }
        Step::Wait
    }

    /// A transaction that is open here although the source has ended it would block `read_committed` consumers, and a
    /// promotion would abort it even if it was committed.
    fn check_open_transaction(&mut self, local: LogBounds) {
        let (Phase::Fetching(_), Some(source)) = (&self.phase, self.progress.source) else {
            return;
        };
        let has_everything = source.high_watermark.max(local.log_end) <= local.high_watermark;
        let first = local.last_stable.max(source.log_start);
        if has_everything && first < source.last_stable && source.last_stable <= source.high_watermark {
            self.enter(Phase::Locating);
            self.suspect(StopCause::MissedMarker(first));
        }
    }

    fn suspect(&mut self, cause: StopCause) {
        if self.suspected.replace(cause) == Some(cause) {
            self.enter(Phase::Stopped(cause));
        }
    }

    fn fail(&mut self, problem: Problem, now: Moment) {
        // Fetched batches can be large, and a topic that was missing may return with other records.
        if problem == Problem::Missing || matches!(self.phase, Phase::CheckingGap(..) | Phase::Writing(_)) {
            self.enter(Phase::Locating);
        }
        self.progress.on_failure(problem, now);
        self.leader = None;
        self.step_id.0 += 1;
    }

    fn enter(&mut self, phase: Phase) {
        if self.stop_cause().is_none() {
            self.phase = phase;
            self.step_id.0 += 1;
        }
    }

    fn assert_invariants(&self) {
        assert!(
            self.leader.map(|leader| leader.epoch) <= self.newest_epoch,
            "the source's leader epoch is at most the newest one seen"
        );
    }
}
