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
//! requested (F-25, F-26). The fetcher truncates only where the leader's epochs require it (F-23), or if the leader has
//! deleted the whole log. A request costs only the partitions that changed since the last one. This module must not hold
//! records.

mod messages;
mod partition_state;
mod session;
#[cfg(test)]
mod session_tests;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ids::{BrokerId, LeaderEpoch, Moment, PartitionId};

pub use self::messages::{
    Effect, FetchPlan, FetchRequestId, LocalLog, LogWriteOutcome, PartitionError, PartitionFetch,
    PartitionResponse, Throttling,
};
pub use self::partition_state::truncation_offset;
use self::partition_state::{Backoff, FetchStage, INITIAL_BACKOFF, PartitionFetchState};
pub use self::session::FetchSessionHandler;
use crate::fetch_session::SessionId;
use crate::offsets::{HighWatermark, LogEnd, LogStart};

/// The maximum number of in-flight requests. One is usually a long poll on the leader. The second fetches partitions
/// added meanwhile, so that a new leader epoch does not wait for the long poll.
const MAX_IN_FLIGHT_REQUESTS: usize = 2;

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
    /// A partition is in at most one session.
    sessions: [FetchSessionHandler; MAX_IN_FLIGHT_REQUESTS],
    /// The partitions that the next request must examine: those that changed, back off or are throttled.
    pending: BTreeSet<PartitionId>,
    /// The partitions that changed while each session's request for them was in flight.
    changed_in_flight: [BTreeSet<PartitionId>; MAX_IN_FLIGHT_REQUESTS],
    /// The partitions in [`FetchStage::Appending`].
    appending: BTreeSet<PartitionId>,
    next_request: FetchRequestId,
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
            sessions: Default::default(),
            pending: BTreeSet::new(),
            changed_in_flight: Default::default(),
            appending: BTreeSet::new(),
            next_request: FetchRequestId(0),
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
        self.partitions.is_empty() && self.sessions.iter().all(|session| session.in_flight().is_none())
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
        self.mark_changed(partition);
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
        self.mark_changed(partition);
    }

    /// Makes the next request examine every partition. Call it when the throttled replicas may have changed.
    pub fn recheck_throttles(&mut self) {
        for partition in self.partitions.keys().copied().collect::<Vec<_>>() {
            self.mark_changed(partition);
        }
    }

    /// Must follow every change to a partition's state.
    fn mark_changed(&mut self, partition: PartitionId) {
        match self.partitions.get(&partition).map(|state| state.stage) {
            Some(FetchStage::Appending) => self.appending.insert(partition),
            _ => self.appending.remove(&partition),
        };
        let is_fetching =
            |session: &FetchSessionHandler| session.in_flight().is_some() && session.get(partition).is_some();
        match self.sessions.iter().position(is_fetching) {
            Some(index) => {
                self.pending.remove(&partition);
                self.changed_in_flight[index].insert(partition)
            }
            None => self.pending.insert(partition),
        };
    }

    /// Returns the next action. A request fetches every ready partition that is not already in flight. After each event,
    /// call this until it returns a wait.
    #[must_use]
    pub fn next_action(&mut self, now: Moment) -> FetchAction {
        self.next_throttled_action(now, |_, _| Throttling::Exempt)
    }

    /// Like [`Self::next_action`], but leaves out partitions that are over the quota at their log end offset.
    #[must_use]
    pub fn next_throttled_action(
        &mut self,
        now: Moment,
        throttling: impl FnMut(PartitionId, LogEnd) -> Throttling,
    ) -> FetchAction {
        if let Some(backoff) = self.unreachable
            && now < backoff.until
        {
            return FetchAction::WaitUntil(backoff.until);
        }
        // No request is sent while a response is being appended. Otherwise the response's other partitions would start a
        // long poll of their own, and the appended partition would have to wait for it. The leader, and every `acks=all`
        // producer, would learn of the append only then.
        if !self.appending.is_empty() {
            return FetchAction::Wait;
        }
        let Some(index) = self.take_free_session() else {
            return FetchAction::Wait;
        };
        let ready_at = self.update_session(index, now, throttling);
        if self.sessions[index].len() == 0 {
            return ready_at.map_or(FetchAction::Wait, FetchAction::WaitUntil);
        }
        let plan = self.sessions[index].build_request(self.next_request);
        self.next_request.0 += 1;
        let session = &self.sessions[index];
        let throttled = self
            .pending
            .extract_if(.., |partition| session.get(*partition).is_some());
        self.changed_in_flight[index].extend(throttled);
        FetchAction::Send(plan)
    }

    /// Returns the largest session without a request in flight. It takes over the partitions of any other free session.
    fn take_free_session(&mut self) -> Option<usize> {
        let free = |index: &usize| self.sessions[*index].in_flight().is_none();
        let largest = (0..MAX_IN_FLIGHT_REQUESTS)
            .filter(free)
            .max_by_key(|index| self.sessions[*index].len())?;
        for (index, session) in self.sessions.iter_mut().enumerate() {
            if index != largest && session.in_flight().is_none() {
                self.pending.extend(session.take_partitions());
            }
        }
        Some(largest)
    }

    /// Applies the pending partitions to a session. Returns the earliest end of a backoff.
    fn update_session(
        &mut self,
        index: usize,
        now: Moment,
        mut throttling: impl FnMut(PartitionId, LogEnd) -> Throttling,
    ) -> Option<Moment> {
        let session = &mut self.sessions[index];
        let mut earliest = None::<Moment>;
        self.pending.retain(|partition| {
            let state = self.partitions.get(partition);
            if let Some(state) = state.filter(|state| state.is_ready(now)) {
                let throttling = throttling(*partition, state.log.end);
                session.set(
                    *partition,
                    (throttling != Throttling::OverQuota).then(|| state.fetch_params()),
                );
                return throttling != Throttling::Exempt;
            }
            session.set(*partition, None);
            let ready_at = state.and_then(PartitionFetchState::ready_at);
            earliest = earliest.into_iter().chain(ready_at).min();
            ready_at.is_some()
        });
        earliest
    }

    /// Ends a request and returns the index of its session.
    fn complete_request(&mut self, request: FetchRequestId, session: Option<SessionId>) -> Option<usize> {
        let index = self
            .sessions
            .iter()
            .position(|session| session.in_flight() == Some(request))?;
        self.sessions[index].on_response(session);
        self.pending
            .extend(std::mem::take(&mut self.changed_in_flight[index]));
        Some(index)
    }

    /// Handles a fetch response with this session ID. Omitted partitions have no changes.
    ///
    /// A partition's response applies only if its fetch offset and leader epoch are still those of the request (F-26).
    #[must_use]
    pub fn on_response(
        &mut self,
        request: FetchRequestId,
        session: Option<SessionId>,
        responses: &BTreeMap<PartitionId, PartitionResponse>,
        now: Moment,
    ) -> Vec<Effect> {
        let Some(index) = self.complete_request(request, session) else {
            return Vec::new();
        };
        self.unreachable = None;
        let mut effects = Vec::new();
        for (partition, response) in responses {
            let requested = self.sessions[index].get(*partition);
            if let Some(state) = self.partitions.get_mut(partition)
                && state.stage == FetchStage::Ready
                && Some(state.fetch_params()) == requested
            {
                effects.extend(state.on_response(*partition, *response, self.backoff_max, now));
                self.mark_changed(*partition);
            }
        }
        effects
    }

    /// Backs off after a request could not be sent or its response was lost.
    pub fn unreachable(&mut self, request: FetchRequestId, now: Moment) {
        self.complete_request(request, None);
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
            LogWriteOutcome::CorruptRecords
            | LogWriteOutcome::Repairing
            | LogWriteOutcome::RemoteUnavailable => state.back_off(backoff_max, now),
            LogWriteOutcome::DiskFull => state.back_off_disk_full(backoff_max, now),
            LogWriteOutcome::Failed => state.stage = FetchStage::Failed,
        }
        self.mark_changed(key.0);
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
        self.mark_changed(partition);
    }
}
