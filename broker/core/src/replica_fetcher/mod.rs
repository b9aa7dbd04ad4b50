//! The state machine that replicates partitions from one leader, like Kafka's `ReplicaFetcherThread`. It decides where
//! to fetch each partition next and what to do with the response.
//!
//! ```text
//!   Ready ──send──► in flight ──records──► Appending ──appended──► Ready
//!     ▲                │
//!     │ backoff over   ├─ diverging ──► Truncating ──truncated──► Ready
//!     └── backoff ◄────┤ (also after corrupt records or a full disk)
//!                      └─ out of range ─► FetchingLatestOffset ─► FetchingEarliestOffset ─► Truncating
//! ```
//!
//! Invariants: records are appended only at the log end offset, and only for the offset and leader epoch that were
//! requested (F-25, F-26). A log is truncated only where the leader's epochs require it (F-23), or if the leader has
//! deleted all of it. This module must not hold records.

mod messages;
mod partition_state;
mod session;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::time::Duration;

use ids::{BrokerId, LeaderEpoch, Moment, PartitionId};

pub use self::messages::{
    Effect, LocalLog, LogWriteOutcome, PartitionError, PartitionFetch, PartitionResponse,
};
pub use self::partition_state::truncation_offset;
use self::partition_state::{Backoff, FetchStage, INITIAL_BACKOFF, PartitionFetchState};
pub use self::session::{FetchSessionHandler, SessionDelta};
use crate::offsets::{HighWatermark, LogEnd, LogStart};

/// The maximum number of in-flight requests. One is usually a long poll on the leader. The second fetches partitions
/// added meanwhile, so that a new leader epoch does not wait for the long poll.
const MAX_IN_FLIGHT_REQUESTS: usize = 2;

/// The ID of a fetch request. The shell sends a fetcher's concurrent requests over separate connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FetchRequestId(pub u64);

/// A fetch request to send.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FetchPlan {
    pub request: FetchRequestId,
    /// The leader reads in this order and may reach its byte limit early, so each request starts one partition later
    /// than the previous one.
    pub fetches: Vec<(PartitionId, PartitionFetch)>,
}

/// The fetcher's next action.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FetchAction {
    Send(FetchPlan),
    /// Wait until this time.
    WaitUntil(Moment),
    /// Wait for the next event.
    Wait,
}

/// The partitions that are fetched from one leader.
#[derive(Clone, Debug)]
#[doc(alias = "ReplicaFetcherThread")]
#[doc(alias = "AbstractFetcherThread")]
pub struct ReplicaFetcher {
    leader: BrokerId,
    /// `replica.fetch.backoff.ms`: the maximum backoff.
    backoff_max: Duration,
    partitions: BTreeMap<PartitionId, PartitionFetchState>,
    in_flight: BTreeMap<FetchRequestId, BTreeMap<PartitionId, PartitionFetch>>,
    next_request: FetchRequestId,
    /// The first partition of the last request.
    last_first_partition: Option<PartitionId>,
    /// The backoff while the leader is unreachable.
    unreachable: Option<Backoff>,
}

impl ReplicaFetcher {
    /// Creates a fetcher without partitions. `backoff_max` is `replica.fetch.backoff.ms`.
    #[must_use]
    pub fn new(leader: BrokerId, backoff_max: Duration) -> Self {
        Self {
            leader,
            backoff_max,
            partitions: BTreeMap::new(),
            in_flight: BTreeMap::new(),
            next_request: FetchRequestId(0),
            last_first_partition: None,
            unreachable: None,
        }
    }

    /// Returns the leader that this fetcher fetches from.
    #[must_use]
    pub fn leader(&self) -> BrokerId {
        self.leader
    }

    /// Returns true if the fetcher has no partitions and no in-flight requests, so that it can be dropped.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        self.partitions.is_empty() && self.in_flight.is_empty()
    }

    /// Returns the partitions that are marked failed until their leader epoch changes.
    pub fn failed_partitions(&self) -> impl Iterator<Item = PartitionId> + '_ {
        self.partitions
            .iter()
            .filter(|(_, state)| state.stage == FetchStage::Failed)
            .map(|(id, _)| *id)
    }

    /// Starts fetching a partition from its log end offset, even if only the leader epoch is new (F-27). A log with
    /// records but no leader epochs is first truncated to its high watermark, because nothing above it is known to
    /// match the leader (F-23).
    #[must_use]
    pub fn add_partition(
        &mut self,
        partition: PartitionId,
        leader_epoch: LeaderEpoch,
        log: LocalLog,
        high_watermark: HighWatermark,
    ) -> Vec<Effect> {
        let has_no_history =
            log.last_epoch.is_none() && log.start.0 < log.end.0 && high_watermark.0 < log.end.0;
        let stage = if has_no_history {
            FetchStage::Truncating
        } else {
            FetchStage::Ready
        };
        self.partitions.insert(
            partition,
            PartitionFetchState {
                leader_epoch,
                log,
                stage,
                backoff: None,
                has_unverified_tail: high_watermark.0 < log.end.0,
            },
        );
        if has_no_history {
            let to = LogEnd(high_watermark.0.max(log.start.0));
            return vec![Effect::TruncateTo {
                partition,
                leader_epoch,
                to,
            }];
        }
        Vec::new()
    }

    /// Stops fetching a partition. In-flight responses for it are ignored.
    pub fn remove_partition(&mut self, partition: PartitionId) {
        self.partitions.remove(&partition);
    }

    /// Returns the next action. A request contains every ready partition that is not already in flight. After each
    /// event, call this until it returns a wait.
    #[must_use]
    pub fn next_action(&mut self, now: Moment) -> FetchAction {
        self.next_action_excluding(now, |_, _| false)
    }

    /// Like [`Self::next_action`], but skips partitions that are throttled at their log end offset.
    #[must_use]
    pub fn next_action_excluding(
        &mut self,
        now: Moment,
        mut is_throttled: impl FnMut(PartitionId, LogEnd) -> bool,
    ) -> FetchAction {
        if let Some(backoff) = self.unreachable
            && now < backoff.until
        {
            return FetchAction::WaitUntil(backoff.until);
        }
        if self.in_flight.len() < MAX_IN_FLIGHT_REQUESTS && !self.is_appending() {
            let mut fetches: Vec<(PartitionId, PartitionFetch)> = self
                .partitions
                .iter()
                .filter(|(partition, state)| state.is_ready(now) && !self.is_in_flight(**partition))
                .filter(|(partition, state)| !is_throttled(**partition, state.log.end))
                .map(|(partition, state)| (*partition, state.fetch_params()))
                .collect();
            if !fetches.is_empty() {
                let after_last = |(partition, _): &(PartitionId, PartitionFetch)| {
                    Some(*partition) > self.last_first_partition
                };
                let first = fetches.iter().position(after_last).unwrap_or(0);
                fetches.rotate_left(first);
                self.last_first_partition = fetches.first().map(|(partition, _)| *partition);
                let request = self.next_request;
                self.next_request = FetchRequestId(request.0 + 1);
                self.in_flight.insert(request, fetches.iter().copied().collect());
                return FetchAction::Send(FetchPlan { request, fetches });
            }
        }
        let backing_off = self
            .partitions
            .values()
            .filter_map(PartitionFetchState::ready_at)
            .filter(|at| now < *at)
            .min();
        backing_off.map_or(FetchAction::Wait, FetchAction::WaitUntil)
    }

    /// No request is sent while a response is being appended. Otherwise the response's other partitions would start a
    /// long poll of their own, and the appended partition would have to wait for it. The leader, and every `acks=all`
    /// producer, would learn of the append only then.
    fn is_appending(&self) -> bool {
        self.partitions
            .values()
            .any(|state| state.stage == FetchStage::Appending)
    }

    fn is_in_flight(&self, partition: PartitionId) -> bool {
        self.in_flight
            .values()
            .any(|fetches| fetches.contains_key(&partition))
    }

    /// Handles a fetch response. Omitted partitions have no changes.
    ///
    /// A partition's response applies only if its fetch offset and leader epoch are still those of the request (F-26).
    #[must_use]
    pub fn on_response(
        &mut self,
        request: FetchRequestId,
        responses: &BTreeMap<PartitionId, PartitionResponse>,
        now: Moment,
    ) -> Vec<Effect> {
        let Some(requested) = self.in_flight.remove(&request) else {
            return Vec::new();
        };
        self.unreachable = None;
        let mut effects = Vec::new();
        for (partition, fetch) in requested {
            let Some(response) = responses.get(&partition) else {
                continue;
            };
            let Some(state) = self.partitions.get_mut(&partition) else {
                continue;
            };
            if state.stage != FetchStage::Ready || state.fetch_params() != fetch {
                continue;
            }
            effects.extend(state.on_response(partition, *response, self.backoff_max, now));
        }
        effects
    }

    /// Backs off after a request could not be sent or its response was lost.
    pub fn unreachable(&mut self, request: FetchRequestId, now: Moment) {
        self.in_flight.remove(&request);
        let duration = self
            .unreachable
            .map_or(INITIAL_BACKOFF, |last| last.duration * 2)
            .min(self.backoff_max);
        self.unreachable = Some(Backoff {
            until: now.after(duration),
            duration,
        });
    }

    /// Handles the outcome of an append. Like the methods below, it ignores results from another leader epoch, because
    /// they describe an older state of the log (F-26).
    pub fn on_appended(
        &mut self,
        partition: PartitionId,
        leader_epoch: LeaderEpoch,
        outcome: LogWriteOutcome,
        now: Moment,
    ) {
        self.on_log_write((partition, leader_epoch), FetchStage::Appending, outcome, now);
    }

    /// Handles the outcome of a truncation. If the disk was full, the fetch is retried later.
    pub fn on_truncated(
        &mut self,
        partition: PartitionId,
        leader_epoch: LeaderEpoch,
        outcome: LogWriteOutcome,
        now: Moment,
    ) {
        self.on_log_write((partition, leader_epoch), FetchStage::Truncating, outcome, now);
    }

    fn on_log_write(
        &mut self,
        key: (PartitionId, LeaderEpoch),
        stage: FetchStage,
        outcome: LogWriteOutcome,
        now: Moment,
    ) {
        let backoff_max = self.backoff_max;
        let Some(state) = self.partition_in_stage(key, stage) else {
            return;
        };
        state.stage = FetchStage::Ready;
        match outcome {
            LogWriteOutcome::Done(log) | LogWriteOutcome::OffsetMismatch(log) => state.log = log,
            LogWriteOutcome::CorruptRecords => state.back_off(backoff_max, now),
            LogWriteOutcome::DiskFull => state.back_off_disk_full(backoff_max, now),
            LogWriteOutcome::Failed => state.stage = FetchStage::Failed,
        }
    }

    /// Handles the leader's log end offset (F-24).
    #[must_use]
    pub fn on_latest_offset(
        &mut self,
        partition: PartitionId,
        leader_epoch: LeaderEpoch,
        end: Result<LogEnd, PartitionError>,
        now: Moment,
    ) -> Vec<Effect> {
        let Some(state) =
            self.partition_in_stage((partition, leader_epoch), FetchStage::FetchingLatestOffset)
        else {
            return Vec::new();
        };
        match end {
            Ok(end) if end < state.log.end => {
                state.stage = FetchStage::Truncating;
                vec![Effect::TruncateTo {
                    partition,
                    leader_epoch,
                    to: end,
                }]
            }
            Ok(_) => {
                state.stage = FetchStage::FetchingEarliestOffset;
                vec![Effect::FetchEarliestOffset {
                    partition,
                    leader_epoch,
                }]
            }
            Err(_) => {
                state.stage = FetchStage::Ready;
                let backoff_max = self.backoff_max;
                self.back_off(partition, backoff_max, now);
                Vec::new()
            }
        }
    }

    /// Handles the leader's log start offset (F-24).
    #[must_use]
    pub fn on_earliest_offset(
        &mut self,
        partition: PartitionId,
        leader_epoch: LeaderEpoch,
        start: Result<LogStart, PartitionError>,
        now: Moment,
    ) -> Vec<Effect> {
        let Some(state) =
            self.partition_in_stage((partition, leader_epoch), FetchStage::FetchingEarliestOffset)
        else {
            return Vec::new();
        };
        match start {
            Ok(start) if state.log.end.0 < start.0 => {
                state.stage = FetchStage::Truncating;
                vec![Effect::TruncateFullyAndStartAt {
                    partition,
                    leader_epoch,
                    start,
                }]
            }
            Ok(_) | Err(_) => {
                state.stage = FetchStage::Ready;
                let backoff_max = self.backoff_max;
                // The next fetch repeats an offset that was just out of range, so back off first.
                self.back_off(partition, backoff_max, now);
                Vec::new()
            }
        }
    }

    fn partition_in_stage(
        &mut self,
        key: (PartitionId, LeaderEpoch),
        stage: FetchStage,
    ) -> Option<&mut PartitionFetchState> {
        let (partition, leader_epoch) = key;
        self.partitions
            .get_mut(&partition)
            .filter(|state| state.leader_epoch == leader_epoch && state.stage == stage)
    }

    fn back_off(&mut self, partition: PartitionId, backoff_max: Duration, now: Moment) {
        if let Some(state) = self.partitions.get_mut(&partition) {
            state.back_off(backoff_max, now);
        }
    }
}
