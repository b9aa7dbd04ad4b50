//! Applies the source's responses to fetches.

use bytes::Bytes;
use ids::{Moment, Offset};
use metadata::mirror::StopCause;
use wire::batch::{BatchError, BatchHeader, Batches};

use super::MirrorPartition;
use super::phase::{PendingWrite, Phase, Position};
use crate::mutants::{self, Mutant};
use crate::overlap::{self, Overlap};
use crate::problem::Problem;
use crate::step::{Fetched, StepId};

impl MirrorPartition {
    /// Applies the result of [`crate::Step::Fetch`]. `now` has the monotonic time and the ms since 1970.
    pub fn on_fetched(&mut self, step_id: StepId, fetched: Fetched, now: (Moment, i64)) {
        if step_id != self.step_id {
            return;
        }
        // A deposed leader may lack records that were committed later.
        let is_newest_leader = self.leader.map(|leader| leader.epoch) == self.newest_epoch;
        match (fetched, &self.phase) {
            (Fetched::Batches(batches, offsets), &Phase::Comparing { last, .. }) => {
                self.progress.on_source_offsets(offsets);
                self.compare(&last, &batches, offsets.high_watermark, now);
            }
            (Fetched::Batches(batches, offsets), &Phase::Fetching(position)) => {
                self.progress.on_source_offsets(offsets);
                self.copy(position, batches, now);
            }
            (Fetched::Diverging(end), &Phase::Fetching(at)) if end < at.log_end && is_newest_leader => {
                self.enter(Phase::Stopped(StopCause::Truncated(at.log_end)));
            }
            _ => self.locate_again(now.0),
        }
        self.assert_invariants();
    }

    /// Records that a response in a fetch session has left the partition out, because nothing has changed.
    pub fn on_unchanged(&mut self, step_id: StepId, now: (Moment, i64)) {
        if step_id == self.step_id
            && let Phase::Fetching(position) = self.phase
        {
            self.copy(position, Bytes::new(), now);
        }
        self.assert_invariants();
    }

    fn locate_again(&mut self, now: Moment) {
        self.enter(Phase::Locating);
        self.fail(
            Problem::Source("its log does not continue at the mirror's offset".to_owned()),
            now,
        );
    }

    fn compare(&mut self, last: &BatchHeader, batches: &Bytes, source_end: Offset, now: (Moment, i64)) {
        let position = Position {
            last_epoch: None,
            ..Position::after(last)
        };
        match Batches::new(batches.clone()).next() {
            None if source_end < position.log_end => self.locate_again(now.0),
            // The response had no room for this partition.
            None => {}
            Some(Err(error)) => self.fail(invalid_batch(&error, Offset(last.base_offset)), now.0),
            Some(Ok(first)) => match first.check().map(|()| overlap::compare(last, &first)) {
                Ok(Overlap::Same) => self.copy(
                    Position::after(&first.header),
                    batches.slice(first.bytes.len()..),
                    now,
                ),
                Ok(Overlap::Removed) => self.copy(position, batches.clone(), now),
                Ok(Overlap::Different) => self.enter(Phase::Stopped(StopCause::Truncated(position.log_end))),
                Err(error) => self.fail(invalid_batch(&error, Offset(last.base_offset)), now.0),
            },
        }
    }

    fn copy(&mut self, position: Position, mut batches: Bytes, (now, now_ms): (Moment, i64)) {
        if !self.is_verified() {
            self.enter(Phase::Fetching(position));
        }
        let mut complete = Batches::new(batches.clone());
        let mut headers = Vec::new();
        match complete.next() {
            None => self.progress.on_success(),
            Some(Err(error)) => return self.fail(invalid_batch(&error, position.fetch_offset), now),
            Some(Ok(first)) if first.header.base_offset < position.log_end.0 => {
                return self.enter(Phase::Stopped(StopCause::Truncated(position.log_end)));
            }
            Some(Ok(first)) => {
                headers.push(first.header);
                headers.extend(complete.by_ref().map_while(Result::ok).map(|batch| batch.header));
            }
        }
        let source_end = self
            .progress
            .source
            .map_or(Offset(i64::MAX), |source| source.high_watermark);
        let gap = self
            .gaps
            .on_response(position.fetch_offset, &headers, source_end, (now, now_ms));
        let next = headers.last().map_or(position, Position::after);
        let timestamp = headers.last().map_or(-1, |last| last.max_timestamp);
        if !headers.is_empty() {
            batches.truncate(batches.len() - complete.rest().len());
            let write = PendingWrite {
                log_end: position.log_end,
                batches,
                next,
            };
            self.enter(match gap {
                Some(gap) if !mutants::is_selected(Mutant::MirrorIgnoresTombstoneExpiry) => {
                    Phase::CheckingGap(write, gap)
                }
                _ => Phase::Writing(write),
            });
        }
        let has_caught_up = self.progress.lag(next.fetch_offset) == Some(0);
        self.progress
            .on_synced_until(if has_caught_up { now_ms } else { timestamp }, now_ms);
    }
}

fn invalid_batch(error: &BatchError, offset: Offset) -> Problem {
    match error {
        BatchError::Magic(0 | 1) => Problem::OldFormat(offset),
        _ => Problem::Source(format!("its batch at offset {offset} is corrupt: {error}")),
    }
}
