//! The fetch state of one partition, and its handling of the leader's responses.

use std::time::Duration;

use ids::{LeaderEpoch, Moment, Offset, PartitionId};

use super::messages::{Effect, LocalLog, PartitionError, PartitionFetch, PartitionResponse};
use crate::mutants::{self, Mutant};
use crate::offsets::{EpochEndOffset, LogEnd, LogStart};

/// The first backoff after an error. It doubles up to the configured maximum. Most errors come from a leader that has
/// not yet learned of its election.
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
    /// The last backoff since the last successful response.
    pub backoff: Option<Backoff>,
    /// The log has records above its high watermark that this leader has not yet compared with its own.
    pub has_unverified_tail: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FetchStage {
    /// Ready to fetch once any backoff is over.
    Ready,
    Appending,
    /// The log is being truncated, partly or fully.
    Truncating,
    /// Waiting for the leader's log end offset.
    FetchingLatestOffset,
    /// Waiting for the leader's log start offset.
    FetchingEarliestOffset,
    /// The leader epoch is stale. Waiting for newer metadata.
    AwaitingMetadata,
    /// The log cannot be written. Nothing is fetched until the partition is added again.
    Failed,
}

impl PartitionFetchState {
    /// Returns the parameters of the next fetch.
    pub fn fetch_params(&self) -> PartitionFetch {
        PartitionFetch {
            offset: self.log.end.0,
            leader_epoch: self.leader_epoch,
            last_fetched_epoch: self.log.last_epoch,
            log_start: self.log.start,
        }
    }

    /// Returns true if the partition can be fetched now.
    pub fn is_ready(&self, now: Moment) -> bool {
        self.stage == FetchStage::Ready && self.backoff.is_none_or(|backoff| backoff.until <= now)
    }

    /// Returns when the backoff ends.
    pub fn ready_at(&self) -> Option<Moment> {
        if self.stage != FetchStage::Ready {
            return None;
        }
        self.backoff.map(|backoff| backoff.until)
    }

    /// Starts a backoff that doubles each time, up to `backoff_max`.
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

    /// Starts the maximum backoff. Each successful response resets the backoff, so a doubling one would stay short on a
    /// full disk.
    pub fn back_off_disk_full(&mut self, backoff_max: Duration, now: Moment) {
        self.backoff = Some(Backoff {
            until: now.after(backoff_max),
            duration: backoff_max,
        });
    }

    /// Returns true if the leader has deleted every offset of the uncommitted tail, and with them the epochs that would show
    /// a divergence. The records are about to be deleted here too, but the producer state that they left would stay.
    fn cannot_be_verified(&self, leader_start: LogStart) -> bool {
        self.has_unverified_tail && self.log.start.0 < self.log.end.0 && self.log.end.0 == leader_start.0
    }

    /// Handles the leader's response for this partition, and returns the effect to execute.
    pub fn on_response(
        &mut self,
        partition: PartitionId,
        response: PartitionResponse,
        backoff_max: Duration,
        now: Moment,
    ) -> Option<Effect> {
        let leader_epoch = self.leader_epoch;
        match response {
            PartitionResponse::Records { log_start, .. } if self.cannot_be_verified(log_start) => {
                self.stage = FetchStage::Truncating;
                Some(Effect::TruncateFullyAndStartAt {
                    partition,
                    leader_epoch,
                    start: log_start,
                })
            }
            PartitionResponse::Records {
                high_watermark,
                last_stable,
                log_start,
            } => {
                self.has_unverified_tail = false;
                self.backoff = None;
                self.stage = FetchStage::Appending;
                Some(Effect::Append {
                    partition,
                    leader_epoch,
                    at: self.log.end,
                    high_watermark,
                    last_stable,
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
                    leader_epoch,
                    to,
                })
            }
            PartitionResponse::Error(error) => self.on_error(partition, error, backoff_max, now),
        }
    }

    fn on_error(
        &mut self,
        partition: PartitionId,
        error: PartitionError,
        backoff_max: Duration,
        now: Moment,
    ) -> Option<Effect> {
        let leader_epoch = self.leader_epoch;
        match error {
            PartitionError::OutOfRange => {
                self.stage = FetchStage::FetchingLatestOffset;
                Some(Effect::FetchLatestOffset {
                    partition,
                    leader_epoch,
                })
            }
            PartitionError::MovedToTieredStorage => {
                // A leader that is restoring its leader epochs repeats this error.
                self.back_off(backoff_max, now);
                self.stage = FetchStage::Truncating;
                Some(Effect::RestartFromRemote {
                    partition,
                    leader_epoch,
                })
            }
            PartitionError::FencedLeaderEpoch => {
                self.stage = FetchStage::AwaitingMetadata;
                None
            }
            PartitionError::Retriable => {
                self.back_off(backoff_max, now);
                None
            }
        }
    }
}

/// Returns the offset to which a diverging follower truncates (F-23). `leader_end` is the leader's end offset for the
/// follower's last epoch. `local_end` is the local end offset for the epoch that the leader returned. If the epochs
/// still differ, the next fetch carries the new last epoch and the logs are compared again.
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
    assert!(point <= log_end.0, "truncation must not lengthen a log");
    LogEnd(point)
}
