//! Fetching from one leader: for every partition followed there, from where to fetch next, and what to do with the
//! answer.
//!
//! ```text
//!   Ready ──plan──► asked ──answered──► Appending ──appended──► Ready
//!     ▲                │                    │ refused, no room
//!     │ back-off over  ├─ diverging ──► Truncating ──truncated──► Ready
//!     └── BackingOff ◄─┤
//!                      └─ out of range ──► LocatingEnd ─► LocatingStart ─► Wiping ─► Ready
//! ```
//!
//! Laws: records are appended only where the log ends, only for the offset and the leadership they were asked for
//! (F-25, F-26), and a log is cut only where the leader's history says so (F-23). Must not hold records.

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

/// Requests that may be on their way at once. One rests at the leader most of the time; the second takes up partitions
/// that came meanwhile, so that a new leadership does not wait for the end of a long poll.
const MAX_IN_FLIGHT_REQUESTS: usize = 2;

/// Names a request of this fetcher; the shell sends those of one fetcher over separate connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FetchRequestId(pub u64);

/// A request to send.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FetchPlan {
    /// Its name.
    pub request: FetchRequestId,
    /// What it asks for. The leader reads in this order and may run out of bytes on the way, so each request begins one
    /// partition later than the one before.
    pub fetches: Vec<(PartitionId, PartitionFetch)>,
}

/// What to do next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FetchAction {
    /// Send this.
    Send(FetchPlan),
    /// Nothing before this moment.
    WaitUntil(Moment),
    /// Nothing until something happens.
    Wait,
}

/// Everything that is fetched from one leader.
#[derive(Clone, Debug)]
#[doc(alias = "ReplicaFetcherThread")]
#[doc(alias = "AbstractFetcherThread")]
pub struct ReplicaFetcher {
    leader: BrokerId,
    /// `replica.fetch.backoff.ms`: the longest back-off.
    backoff_max: Duration,
    partitions: BTreeMap<PartitionId, PartitionFetchState>,
    in_flight: BTreeMap<FetchRequestId, BTreeMap<PartitionId, PartitionFetch>>,
    next_request: FetchRequestId,
    /// Where the last request began.
    last_first_partition: Option<PartitionId>,
    /// The leader cannot be reached: nothing is sent before this.
    unreachable: Option<Backoff>,
}

impl ReplicaFetcher {
    /// A fetcher that fetches nothing yet. `backoff_max` is `replica.fetch.backoff.ms`.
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

    /// From whom it fetches.
    #[must_use]
    pub fn leader(&self) -> BrokerId {
        self.leader
    }

    /// Whether it has no partitions and nothing on its way, so that it can be dropped.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        self.partitions.is_empty() && self.in_flight.is_empty()
    }

    /// Partitions that are given up until their leadership changes, for the metric.
    pub fn failed_partitions(&self) -> impl Iterator<Item = PartitionId> + '_ {
        self.partitions
            .iter()
            .filter(|(_, state)| state.stage == FetchStage::Failed)
            .map(|(id, _)| *id)
    }

    /// Follows a partition under a leadership, from the log's own end; also when only the epoch is new (F-27). A log
    /// with records but without a history is cut back to its watermark first, for nothing else in it is known to agree
    /// with anyone (F-23).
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

    /// Follows a partition no longer. What is still on its way for it is ignored.
    pub fn remove_partition(&mut self, partition: PartitionId) {
        self.partitions.remove(&partition);
    }

    /// What to send next: everything that is ready and not asked for already. To be asked after each event, again and
    /// again until it says to wait.
    #[must_use]
    pub fn next_action(&mut self, now: Moment) -> FetchAction {
        self.next_action_excluding(now, |_, _| false)
    }

    /// The same without the partitions that a throttle holds back where their logs end.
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

    /// While records of an answer are appended, the rest of that request is not asked for again: it would rest at the
    /// leader in a request of its own, and what was just appended would have to wait for the end of a long poll. The
    /// leader would learn of the append only then, and every producer with `acks=all` with it.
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

    /// The leader answered a request. Partitions that it left out have nothing new.
    ///
    /// An answer counts only if the partition still stands where it was asked for, under the same leadership (F-26).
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

    /// A request could not be sent, or its answer was lost.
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

    /// An append under this leadership has ended. Of another one nothing counts here and below: it tells of a log as it
    /// was then (F-26).
    pub fn on_appended(
        &mut self,
        partition: PartitionId,
        leader_epoch: LeaderEpoch,
        outcome: LogWriteOutcome,
        now: Moment,
    ) {
        self.on_log_write((partition, leader_epoch), FetchStage::Appending, outcome, now);
    }

    /// A cut, or a new beginning, has ended. Where there was no room for it, the leader is asked anew later.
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

    /// The leader told where its log ends (F-24).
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

    /// The leader told where its log starts (F-24).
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
                // What was out of range a moment ago is asked for again, so not at once.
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
