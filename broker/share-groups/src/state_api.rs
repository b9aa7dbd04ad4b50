//! The five APIs of the share coordinator, for the calling and the serving broker (H-13). Their messages have the same
//! shape, so one macro converts all of them.

use std::ops::RangeInclusive;
use std::sync::Arc;

use broker_network::peers::{Connector, PeerQueues, PeerRequest};
use coordinator_shard::WriteError;
use ids::{LeaderEpoch, Offset, PartitionId, PartitionIndex, TopicId};
use share_groups_core::encoding::{complete_count_to_wire, progress_from_wire, progress_to_wire};
use share_groups_core::{
    EpochStarts, Operation, Progress, Refusal, Reply, Request, SharePartitionKey, StateEpoch, StateUpdate,
    StoredState,
};
use wire::messages::{
    delete_share_group_state as delete, initialize_share_group_state as initialize,
    read_share_group_state as read, read_share_group_state_summary as summary,
    write_share_group_state as write,
};
use wire::{ApiKey, ErrorCode};

/// The reply that is used when the share coordinator is unreachable, loading or deposed.
pub const UNAVAILABLE: Reply = Err(Refusal::WriteFailed(WriteError::NotLeader));

/// The result of one partition, as a response carries it.
pub type StateResult = Result<Option<StoredState>, (ErrorCode, Option<String>)>;

/// A request of one of the APIs.
pub trait StateApi: wire::Request {
    /// Returns one request for each partition, or `None` for one with an unknown delivery state.
    fn requests(&self) -> Vec<Option<Request>>;
    /// Builds the response from one result for each partition.
    fn response(&self, results: impl Iterator<Item = StateResult>) -> Self::Response;
}

/// The fields of a partition in a request.
trait PartitionRequest {
    fn new(partition: i32, operation: &Operation) -> Self;
    fn operation(&self) -> Option<Operation>;
}

/// The fields of a partition in a response, apart from its index and its error.
trait PartitionResponse: Default {
    fn new(_state: &StoredState) -> Self {
        Self::default()
    }

    fn state(&self) -> Option<StoredState> {
        None
    }
}

macro_rules! state_apis {
    ($($module:ident: $name:ident, $api:ident, $versions:expr, $request:ident, $response:ident, $data:ident, $result:ident;)*) => {
        /// The queues of calls to the share coordinators on other brokers.
        pub struct StateQueues { $(pub(super) $module: PeerQueues<$name>,)* }

        impl StateQueues {
            pub(super) fn new(connector: &Arc<Connector>) -> Self {
                Self { $($module: PeerQueues::new(connector),)* }
            }
        }
        $(
        /// A call about one share partition.
        pub struct $name(pub Request);

        impl PeerRequest for $name {
            type Request = $module::$request;
            type Output = Reply;
            const API: ApiKey = ApiKey::$api;
            const VERSIONS: RangeInclusive<i16> = $versions;

            fn can_join(&self, other: &Self) -> bool {
                self.0.key.group == other.0.key.group
            }

            fn build_request(all: &[Self]) -> Self::Request {
                let topics = all.iter().map(|Self(call)| $module::$data {
                    topic_id: call.key.partition.topic.0,
                    partitions: vec![PartitionRequest::new(call.key.partition.index.0, &call.operation)],
                });
                $module::$request { group_id: all[0].0.key.group.to_string(), topics: topics.collect() }
            }

            fn parse_response(all: &[Self], response: $module::$response) -> Vec<Reply> {
                let mut results = response.results.iter().flat_map(|topic| &topic.partitions);
                let mut next = || results.next().map_or(UNAVAILABLE, |result| to_reply(result.error_code, result.state()));
                all.iter().map(|_| next()).collect()
            }
        }

        impl StateApi for $module::$request {
            fn requests(&self) -> Vec<Option<Request>> {
                let partitions = self.topics.iter().flat_map(|topic| topic.partitions.iter().map(|partition| (topic.topic_id, partition)));
                let requests = partitions.map(|(topic, data)| {
                    let partition = PartitionId { topic: TopicId(topic), index: PartitionIndex(data.partition) };
                    let key = SharePartitionKey { group: self.group_id.as_str().into(), partition };
                    Some(Request { key, operation: data.operation()? })
                });
                requests.collect()
            }

            fn response(&self, mut results: impl Iterator<Item = StateResult>) -> $module::$response {
                let topics = self.topics.iter().map(|topic| {
                    let partitions = topic.partitions.iter().zip(&mut results).map(|(data, result)| {
                        let (error_code, error_message) = result.as_ref().err().cloned().unwrap_or_default();
                        let state = result.ok().flatten().unwrap_or_default();
                        let mut response: $module::PartitionResult = PartitionResponse::new(&state);
                        response.partition = data.partition;
                        response.error_code = error_code;
                        response.error_message = error_message;
                        response
                    });
                    $module::$result { topic_id: topic.topic_id, partitions: partitions.collect() }
                });
                $module::$response { results: topics.collect() }
            }
        }
        )*
    };
}

state_apis! {
    initialize: Initialize, InitializeShareGroupState, 0..=0, InitializeShareGroupStateRequest,
        InitializeShareGroupStateResponse, InitializeStateData, InitializeStateResult;
    read: Read, ReadShareGroupState, 0..=0, ReadShareGroupStateRequest,
        ReadShareGroupStateResponse, ReadStateData, ReadStateResult;
    write: Write, WriteShareGroupState, 0..=1, WriteShareGroupStateRequest,
        WriteShareGroupStateResponse, WriteStateData, WriteStateResult;
    delete: Delete, DeleteShareGroupState, 0..=0, DeleteShareGroupStateRequest,
        DeleteShareGroupStateResponse, DeleteStateData, DeleteStateResult;
    summary: Summarize, ReadShareGroupStateSummary, 1..=1, ReadShareGroupStateSummaryRequest,
        ReadShareGroupStateSummaryResponse, ReadStateSummaryData, ReadStateSummaryResult;
}

fn to_reply(code: ErrorCode, state: Option<StoredState>) -> Reply {
    match code {
        ErrorCode::NONE => Ok(state),
        ErrorCode::FENCED_LEADER_EPOCH => Err(Refusal::FencedLeaderEpoch),
        ErrorCode::FENCED_STATE_EPOCH => Err(Refusal::FencedStateEpoch),
        ErrorCode::INVALID_REQUEST => Err(Refusal::Uninitialized),
        _ => UNAVAILABLE,
    }
}

fn optional_offset(offset: i64) -> Option<Offset> {
    (offset >= 0).then_some(Offset(offset))
}

impl PartitionRequest for initialize::PartitionData {
    fn new(partition: i32, operation: &Operation) -> Self {
        let (epoch, start) = match *operation {
            Operation::Initialize(epoch, start) => (epoch, start),
            Operation::Reset(epoch, start) => (epoch, Some(start)),
            _ => panic!("a call must use the API of its operation"),
        };
        Self {
            partition,
            state_epoch: epoch.0,
            start_offset: start.map_or(-1, |start| start.0),
        }
    }

    fn operation(&self) -> Option<Operation> {
        Some(Operation::Initialize(
            StateEpoch(self.state_epoch),
            optional_offset(self.start_offset),
        ))
    }
}

impl PartitionRequest for read::PartitionData {
    fn new(partition: i32, operation: &Operation) -> Self {
        let Operation::Read(epoch, epoch_starts) = operation else {
            panic!("a call must use the API of its operation");
        };
        let entries = epoch_starts
            .entries()
            .iter()
            .map(|(epoch, start)| read::EpochStart {
                leader_epoch: epoch.0,
                start_offset: start.0,
            });
        Self {
            partition,
            leader_epoch: epoch.0,
            epoch_starts: entries.collect(),
        }
    }

    fn operation(&self) -> Option<Operation> {
        let entry =
            |entry: &read::EpochStart| (LeaderEpoch(entry.leader_epoch), Offset(entry.start_offset.max(0)));
        let epoch_starts = EpochStarts::new(self.epoch_starts.iter().map(entry));
        Some(Operation::Read(LeaderEpoch(self.leader_epoch), epoch_starts))
    }
}

impl PartitionRequest for write::PartitionData {
    fn new(partition: i32, operation: &Operation) -> Self {
        let Operation::Write(update) = operation else {
            panic!("a call must use the API of its operation");
        };
        let (start_offset, state_batches) = progress_to_wire(&update.change);
        Self {
            partition,
            state_epoch: update.state_epoch.0,
            leader_epoch: update.leader_epoch.0,
            start_offset,
            // The coordinator counts for itself, because writes may arrive out of order.
            delivery_complete_count: -1,
            state_batches,
        }
    }

    fn operation(&self) -> Option<Operation> {
        Some(Operation::Write(StateUpdate {
            state_epoch: StateEpoch(self.state_epoch),
            leader_epoch: LeaderEpoch(self.leader_epoch),
            change: progress_from_wire(self.start_offset, &self.state_batches).ok()?,
        }))
    }
}

impl PartitionRequest for delete::PartitionData {
    fn new(partition: i32, _: &Operation) -> Self {
        Self { partition }
    }

    fn operation(&self) -> Option<Operation> {
        Some(Operation::Delete)
    }
}

impl PartitionRequest for summary::PartitionData {
    fn new(partition: i32, _: &Operation) -> Self {
        Self {
            partition,
            leader_epoch: 0,
        }
    }

    fn operation(&self) -> Option<Operation> {
        Some(Operation::Summarize)
    }
}

impl PartitionResponse for initialize::PartitionResult {}
impl PartitionResponse for write::PartitionResult {}
impl PartitionResponse for delete::PartitionResult {}

impl PartitionResponse for read::PartitionResult {
    fn new(state: &StoredState) -> Self {
        let (start_offset, state_batches) = progress_to_wire(&state.progress);
        Self {
            state_epoch: state.state_epoch.0,
            start_offset,
            state_batches,
            ..Self::default()
        }
    }

    fn state(&self) -> Option<StoredState> {
        Some(StoredState {
            state_epoch: StateEpoch(self.state_epoch),
            leader_epoch: None,
            progress: progress_from_wire(self.start_offset, &self.state_batches).ok()?,
        })
    }
}

impl PartitionResponse for summary::PartitionResult {
    fn new(state: &StoredState) -> Self {
        let start = state.progress.start();
        Self {
            state_epoch: state.state_epoch.0,
            leader_epoch: state.leader_epoch.map_or(0, |epoch| epoch.0),
            has_leader_epoch: state.leader_epoch.is_some(),
            start_offset: start.map_or(-1, |start| start.0),
            delivery_complete_count: start
                .map_or(-1, |_| complete_count_to_wire(state.progress.complete_count())),
            ..Self::default()
        }
    }

    fn state(&self) -> Option<StoredState> {
        Some(StoredState {
            state_epoch: StateEpoch(self.state_epoch),
            leader_epoch: self.has_leader_epoch.then_some(LeaderEpoch(self.leader_epoch)),
            progress: Progress::from_summary(
                optional_offset(self.start_offset),
                self.delivery_complete_count.into(),
            ),
        })
    }
}
