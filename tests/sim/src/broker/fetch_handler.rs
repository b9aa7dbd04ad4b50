//! Fetch handling: consumers read up to the high watermark, followers up to the log end, and both may wait for more.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use broker_core::fetch::{
    self, ClientMetadata, ExpectedPartition, FetchClient, FetchIsolation, FetchRefusal, IsolationLevel,
    LeaderHint, WakeReason,
};
use broker_core::offsets::{EpochEndOffset, HighWatermark, LogEnd, LogStart};
use broker_core::replica::{FollowerFetch, ServingState};
use broker_core::replica_fetcher::{PartitionError, PartitionFetch};
use broker_core::transaction::Request;
use bytes::Bytes;
use ids::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, PartitionId};
use partition_log::{EmptyTail, FileSlice, FirstBatch};

use super::Broker;
use super::coordinator_state::Caller;
use super::pending::{ConsumerFetch, DelayedFetch, FetchWaiter, RequestKey};
use crate::message::{
    CallKey, ClientError, FetchedData, FollowerResponse, NodeRequest, NodeResponse, ResponseBody,
};
use crate::node::{Output, SimTime};

/// Maximum time that a fetch waits for records.
const FETCH_WAIT_MAX: Duration = Duration::from_millis(400);
/// Maximum bytes per partition in a response. Small, so that copying a log takes several responses.
const PARTITION_BYTES_MAX: u32 = 1024;

impl Broker {
    /// Retries the delayed fetches that wait for this event.
    pub(super) fn wake_fetches(
        &mut self,
        at: SimTime,
        partition: PartitionId,
        wake: WakeReason,
        out: &mut Vec<Output>,
    ) {
        let (woken, remaining) = std::mem::take(&mut self.delayed_fetches)
            .into_iter()
            .partition(|delayed| delayed.is_woken(partition, wake));
        self.delayed_fetches = remaining;
        let woken: VecDeque<DelayedFetch> = woken;
        for delayed in woken {
            self.try_complete_fetch(at, delayed.waiter, delayed.deadline, out);
        }
    }

    pub(super) fn expire_fetches(&mut self, at: SimTime, out: &mut Vec<Output>) {
        let (due, remaining) = std::mem::take(&mut self.delayed_fetches)
            .into_iter()
            .partition(|delayed| delayed.deadline <= at.elapsed);
        self.delayed_fetches = remaining;
        let due: VecDeque<DelayedFetch> = due;
        for delayed in due {
            self.try_complete_fetch(at, delayed.waiter, delayed.deadline, out);
        }
    }

    fn try_complete_fetch(
        &mut self,
        at: SimTime,
        waiter: FetchWaiter,
        deadline: Duration,
        out: &mut Vec<Output>,
    ) {
        let is_due = deadline <= at.elapsed;
        match waiter {
            FetchWaiter::Consumer(handle, params) => {
                let read = self.read_as_consumer(at, params, out);
                if is_due || read.as_ref().map_or(true, |fetched| !fetched.batches.is_empty()) {
                    return self.respond(at, handle, ResponseBody::Fetch(read), out);
                }
                self.delayed_fetches.push_back(DelayedFetch {
                    deadline,
                    waiter: FetchWaiter::Consumer(handle, params),
                });
            }
            FetchWaiter::Follower(call, follower, epoch, fetches) => {
                let responses = self.read_as_follower(at, follower, epoch, &fetches, out);
                let has_data = |response: &FollowerResponse| match response {
                    FollowerResponse::Records { batches, .. } => !batches.is_empty(),
                    FollowerResponse::Diverging(_) | FollowerResponse::Failed(_) => true,
                };
                if is_due || responses.values().any(has_data) {
                    out.push(Output::Response(call, NodeResponse::Fetch(responses)));
                    return;
                }
                let what = FetchWaiter::Follower(call, follower, epoch, fetches);
                self.delayed_fetches.push_back(DelayedFetch {
                    deadline,
                    waiter: what,
                });
            }
        }
    }

    pub(super) fn on_consumer_fetch(
        &mut self,
        at: SimTime,
        handle: RequestKey,
        params: ConsumerFetch,
        out: &mut Vec<Output>,
    ) {
        self.try_complete_fetch(
            at,
            FetchWaiter::Consumer(handle, params),
            at.elapsed + FETCH_WAIT_MAX,
            out,
        );
    }

    pub(super) fn on_node_request(
        &mut self,
        at: SimTime,
        call: CallKey,
        request: NodeRequest,
        out: &mut Vec<Output>,
    ) {
        match request {
            NodeRequest::Fetch {
                follower,
                epoch,
                fetches,
            } => {
                let waiter = FetchWaiter::Follower(call, follower, epoch, fetches);
                self.try_complete_fetch(at, waiter, at.elapsed + FETCH_WAIT_MAX, out);
            }
            NodeRequest::LogEnd(partition, epoch) => {
                let end = self.leader_offsets(partition, epoch).map(|log| log.end);
                out.push(Output::Response(call, NodeResponse::LogEnd(end)));
            }
            NodeRequest::LogStart(partition, epoch) => {
                let start = self.leader_offsets(partition, epoch).map(|log| log.start);
                out.push(Output::Response(call, NodeResponse::LogStart(start)));
            }
            NodeRequest::LocalStart(partition, epoch) => {
                let start = self
                    .leader_offsets(partition, epoch)
                    .map(|_| self.partitions[&partition].log.view().local_start());
                out.push(Output::Response(call, NodeResponse::LocalStart(start)));
            }
            NodeRequest::Verify(id, add) => {
                self.on_txn_request(at, Caller::Leader(call), Request::Add(id, add), out)
            }
            NodeRequest::WriteMarker(marker, partition) => {
                self.on_marker_request(at, call, marker, &partition, out)
            }
            NodeRequest::ShareState(request) => self.on_share_request(at, call, request, out),
            NodeRequest::Probe => out.push(Output::Response(call, self.probe_response())),
            NodeRequest::Command(..) => {}
        }
    }

    fn leader_offsets(
        &self,
        partition: PartitionId,
        epoch: LeaderEpoch,
    ) -> Option<broker_core::offsets::LogOffsets> {
        let view = self.partitions.get(&partition)?.replica.view();
        let hint = LeaderHint {
            leader: view.leader,
            epoch: view.leader_epoch,
        };
        fetch::check_leader_epoch(Some(epoch), hint).ok()?;
        match view.serving {
            ServingState::Leader { log, .. } => Some(log),
            ServingState::Follower { .. } | ServingState::Offline => None,
        }
    }

    fn read_as_consumer(
        &mut self,
        at: SimTime,
        (partition, offset, leader_epoch, isolation): ConsumerFetch,
        out: &mut Vec<Output>,
    ) -> Result<FetchedData, ClientError> {
        let local = self.partitions.get(&partition).ok_or(ClientError::NotLeader)?;
        let reader = FetchClient::Consumer {
            client_metadata: ClientMetadata::Present,
            isolation,
        };
        let expected = ExpectedPartition {
            leader_epoch,
            topic: Some(partition.topic),
        };
        let admitted = fetch::validate_fetch(
            &local.replica.view(),
            local.replica.assignment(),
            reader,
            expected,
        );
        let bound = admitted.map_err(|refusal| match refusal {
            FetchRefusal::FencedLeaderEpoch { .. } | FetchRefusal::UnknownLeaderEpoch { .. } => {
                ClientError::LeaderEpochMismatch
            }
            FetchRefusal::NotLeader { .. } => ClientError::NotLeader,
            _ => ClientError::Retriable("not readable"),
        })?;
        let bounds = local.log.bounds();
        let (start, end) = (LogStart(bounds.log_start), LogEnd(bounds.log_end));
        fetch::check_offset_range(offset, start, end)
            .map_err(|_| ClientError::OffsetOutOfRange { log_start: start.0 })?;
        let high_watermark = bounds.high_watermark;
        let up_to = match bound {
            FetchIsolation::LogEnd => end.0,
            FetchIsolation::HighWatermark => high_watermark,
            FetchIsolation::LastStable => bounds.last_stable,
        };
        let view = local.log.view();
        if offset < view.local_start() {
            return self.fetch_remote(at, partition, offset..up_to, out);
        }
        let slice = view.read_for_consumer(
            offset,
            up_to,
            PARTITION_BYTES_MAX,
            FirstBatch::Always,
            EmptyTail::LastBatch,
        );
        let slice = slice.ok().flatten();
        let aborted = match &slice {
            Some(slice) if isolation == IsolationLevel::ReadCommitted => {
                view.aborted_in_slice(slice, offset, up_to)
            }
            _ => Ok(Vec::new()),
        };
        let batches = read(slice);
        Ok(FetchedData {
            aborted: aborted.map_err(|_| ClientError::Retriable("the disk"))?,
            batches,
            high_watermark: HighWatermark(high_watermark),
        })
    }

    fn read_as_follower(
        &mut self,
        at: SimTime,
        follower: BrokerId,
        epoch: Option<BrokerEpoch>,
        fetches: &[(PartitionId, PartitionFetch)],
        out: &mut Vec<Output>,
    ) -> BTreeMap<PartitionId, FollowerResponse> {
        let mut responses = BTreeMap::new();
        for (partition, fetch) in fetches {
            let response = self.read_partition(at, (follower, epoch), *partition, fetch, out);
            responses.insert(*partition, response.unwrap_or_else(FollowerResponse::Failed));
        }
        responses
    }

    fn read_partition(
        &mut self,
        at: SimTime,
        (follower, epoch): (BrokerId, Option<BrokerEpoch>),
        partition: PartitionId,
        fetch: &PartitionFetch,
        out: &mut Vec<Output>,
    ) -> Result<FollowerResponse, PartitionError> {
        let now = self.now(at);
        let local = self
            .partitions
            .get_mut(&partition)
            .ok_or(PartitionError::Retriable)?;
        let (view, assignment) = (local.replica.view(), local.replica.assignment());
        let expected = ExpectedPartition {
            leader_epoch: Some(fetch.leader_epoch),
            topic: Some(partition.topic),
        };
        let reader = FetchClient::Follower { id: follower, epoch };
        fetch::validate_fetch(&view, assignment, reader, expected)
            .map_err(|refusal| partition_error(&refusal))?;
        let bounds = local.log.bounds();
        let (start, end) = (LogStart(bounds.log_start), LogEnd(bounds.log_end));
        if let Some(last) = fetch.last_fetched_epoch {
            let log = local.log.view();
            let found = match log.end_offset_for_epoch(ids::LeaderEpoch(last.0)) {
                partition_log::EpochEnd::Undefined => None,
                partition_log::EpochEnd::At { epoch, end } => Some(EpochEndOffset { epoch, end }),
            };
            let diverging = fetch::diverging_epoch(last, fetch.offset, found, start, end);
            if let Some(leader_end) = diverging.map_err(|refusal| partition_error(&refusal))? {
                return Ok(FollowerResponse::Diverging(leader_end));
            }
        }
        fetch::check_offset_range(fetch.offset, start, end).map_err(|refusal| partition_error(&refusal))?;
        if local.log.view().is_moved_for_follower(fetch.offset) {
            return Err(PartitionError::MovedToTieredStorage);
        }
        let batches = read(slice(&local.log.view(), fetch.offset, end.0));
        let fetched = FollowerFetch {
            leader_epoch: view.leader_epoch,
            broker_epoch: epoch,
            fetch_offset: LogEnd(fetch.offset),
            log_start: fetch.log_start,
            leader_end: end,
            at: now,
        };
        let effects = local
            .replica
            .on_follower_fetch(follower, fetched)
            .map_err(|_| PartitionError::Retriable)?;
        let (high_watermark, log_start) = (local.high_watermark(), start);
        let last_stable = local.log.last_stable_offset(high_watermark.0);
        self.apply_effects(at, partition, effects, out);
        Ok(FollowerResponse::Records {
            batches,
            high_watermark,
            last_stable,
            log_start,
        })
    }
}

/// Returns at least one whole batch, or `None` if the read fails and is to be retried.
fn slice(view: &partition_log::ReadView, from: Offset, up_to: Offset) -> Option<FileSlice> {
    view.read(from, up_to, PARTITION_BYTES_MAX, FirstBatch::Always)
        .ok()?
}

fn read(slice: Option<FileSlice>) -> Bytes {
    let bytes = slice.and_then(|slice| slice.read().ok());
    bytes.map(Bytes::from).unwrap_or_default()
}

fn partition_error(refusal: &FetchRefusal) -> PartitionError {
    match refusal {
        FetchRefusal::OffsetOutOfRange { .. } => PartitionError::OutOfRange,
        FetchRefusal::FencedLeaderEpoch { .. } => PartitionError::FencedLeaderEpoch,
        _ => PartitionError::Retriable,
    }
}
