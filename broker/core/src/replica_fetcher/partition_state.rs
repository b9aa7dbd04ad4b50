//! One followed partition: where it is, and what its leader's answers ask for.

use std::time::Duration;

use ids::{LeaderEpoch, Moment, Offset, PartitionId};

use super::messages::{Effect, LocalLog, PartitionError, PartitionFetch, PartitionResponse};
use crate::mutants::{self, Mutant};
use crate::offsets::{EpochEndOffset, LogEnd};

/// The first back-off after an error; it doubles up to the configured one. Most errors are a leader that has not heard
/// of its election yet.
pub(super) const INITIAL_BACKOFF: Duration = Duration::from_millis(20);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Backoff {
    pub until: Moment,
    pub duration: Duration,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct PartitionFetchState {
    pub leader_epoch: LeaderEpoch,
    pub log: LocalLog,
    pub stage: FetchStage,
    /// The last back-off since an answer was good.
    pub backoff: Option<Backoff>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FetchStage {
    /// To be fetched, once any back-off is over.
    Ready,
    /// Records are being appended.
    Appending,
    /// The log is being cut back or begun anew.
    Truncating,
    /// The leader is asked where its log ends.
    FetchingLatestOffset,
    /// The leader is asked where its log starts.
    FetchingEarliestOffset,
    /// Our leader epoch is over; nothing until the metadata says more.
    AwaitingMetadata,
    /// The log cannot be written; nothing until the replica is followed anew.
    Failed,
}

impl PartitionFetchState {
    pub fn fetch_params(&self) -> PartitionFetch {
        PartitionFetch {
            offset: self.log.end.0,
            leader_epoch: self.leader_epoch,
            last_fetched_epoch: self.log.last_epoch,
            log_start: self.log.start,
        }
    }

    pub fn is_ready(&self, now: Moment) -> bool {
        self.stage == FetchStage::Ready && self.backoff.is_none_or(|backoff| backoff.until <= now)
    }

    /// When a back-off is over.
    pub fn ready_at(&self) -> Option<Moment> {
        self.backoff
            .filter(|_| self.stage == FetchStage::Ready)
            .map(|backoff| backoff.until)
    }

    pub fn back_off(&mut self, backoff_max: Duration, now: Moment) {
        let duration = self
            .backoff
            .map_or(INITIAL_BACKOFF, |last| last.duration * 2)
            .min(backoff_max);
        self.backoff = Some(Backoff {
            until: now.after(duration),
            duration,
        });
    }

    /// A good answer ends every back-off, so that one that doubles would stay short here.
    pub fn back_off_disk_full(&mut self, backoff_max: Duration, now: Moment) {
        self.backoff = Some(Backoff {
            until: now.after(backoff_max),
            duration: backoff_max,
        });
    }

    pub fn on_response(
        &mut self,
        partition: PartitionId,
        response: PartitionResponse,
        backoff_max: Duration,
        now: Moment,
    ) -> Option<Effect> {
        match response {
            PartitionResponse::Records {
                high_watermark,
                log_start,
            } => {
                self.backoff = None;
                self.stage = FetchStage::Appending;
                Some(Effect::Append {
                    partition,
                    leader_epoch: self.leader_epoch,
                    at: self.log.end,
                    high_watermark,
                    log_start,
                })
            }
            PartitionResponse::Diverging {
                leader_end,
                local_end,
            } => {
                self.backoff = None;
                self.stage = FetchStage::Truncating;
                let to = truncation_offset(leader_end, local_end, self.log.end);
                Some(Effect::TruncateTo {
                    partition,
                    leader_epoch: self.leader_epoch,
                    to,
                })
            }
            PartitionResponse::Error(PartitionError::OutOfRange) => {
                self.stage = FetchStage::FetchingLatestOffset;
                Some(Effect::FetchLatestOffset {
                    partition,
                    leader_epoch: self.leader_epoch,
                })
            }
            PartitionResponse::Error(PartitionError::FencedLeaderEpoch) => {
                self.stage = FetchStage::AwaitingMetadata;
                None
            }
            PartitionResponse::Error(PartitionError::Retriable) => {
                self.back_off(backoff_max, now);
                None
            }
        }
    }
}

/// Where a diverging follower must cut its log (F-23). `theirs` is what the leader said of the epoch of our last
/// record, `ours` our own history's answer for the leader's epoch. Where the epochs still differ, the next fetch tells
/// the leader our new last epoch, and the histories are compared again.
#[must_use]
pub fn truncation_offset(
    leader_end: EpochEndOffset,
    local_end: Option<EpochEndOffset>,
    log_end: LogEnd,
) -> LogEnd {
    let point = match local_end {
        _ if mutants::is_selected(Mutant::TruncateToWrongEpoch) => leader_end.end,
        Some(local_end) if local_end.epoch == leader_end.epoch => local_end.end.min(leader_end.end),
        Some(local_end) => local_end.end,
        None => leader_end.end,
    };
    let point = point.min(log_end.0);
    if mutants::is_selected(Mutant::TruncateOneTooFew) {
        return LogEnd(Offset(point.0 + 1).min(log_end.0));
    }
    assert!(point <= log_end.0, "truncation never lengthens a log");
    LogEnd(point)
}
