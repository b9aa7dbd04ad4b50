//! ListOffsets: the latest offset, the earliest offset, or an offset by timestamp (L-47 to L-50).
//!
//! This module must not read records on a network thread. Timestamp lookups run on a blocking thread.

use std::collections::{BTreeMap, BTreeSet};

use broker_core::fetch::{self, LeaderHint};
use broker_core::replica::ServingState;
use broker_partitions::error_codes;
use broker_partitions::partition_handle::{PartitionHandle, ReplicaSnapshot};
use broker_replication::leader_offsets::{EARLIEST, EARLIEST_LOCAL, LATEST};
use broker_requests::context::RequestContext;
use broker_requests::partitions;
use ids::{BrokerId, LeaderEpoch, Offset, PartitionId, PartitionIndex};
use local_log::{LogFault, TimestampedOffset};
use metadata::image::Image;
use metadata::security::{Operation, ResourceType};
use server::{Authorize as _, ErrorResponse};
use wire::ErrorCode;
use wire::messages::list_offsets::{
    ListOffsetsPartition, ListOffsetsPartitionResponse, ListOffsetsRequest, ListOffsetsResponse,
    ListOffsetsTopic, ListOffsetsTopicResponse,
};

use super::list_remote_offsets::{self, MAX_TIMESTAMP, is_search};
use super::local::Local;

const CONSUMER_REPLICA_ID: i32 = -1;
/// The replica ID that lets tools query a follower.
const DEBUGGING_REPLICA_ID: i32 = -2;

const LATEST_TIERED: i64 = -5;
const EARLIEST_PENDING_UPLOAD: i64 = -6;

/// First version that knows OFFSET_NOT_AVAILABLE.
const OFFSET_NOT_AVAILABLE_MIN_VERSION: i16 = 5;

/// The query for one partition.
#[derive(Clone, Copy)]
struct OffsetQuery {
    replica: i32,
    is_read_committed: bool,
    version: i16,
    timestamp: i64,
}

/// Handles the request.
pub async fn handle(ctx: RequestContext, request: ListOffsetsRequest) -> ListOffsetsResponse {
    if !request
        .topics
        .iter()
        .flat_map(|topic| &topic.partitions)
        .any(|partition| is_search(partition.timestamp))
    {
        return list_offsets(&ctx, &request);
    }
    let saved = ctx.clone();
    let request_copy = request.clone();
    let mut response = task::run_blocking(move || list_offsets(&ctx, &request)).await;
    list_remote_offsets::search(&saved, &request_copy, &mut response).await;
    response
}

fn list_offsets(ctx: &RequestContext, request: &ListOffsetsRequest) -> ListOffsetsResponse {
    if !(0..=1).contains(&request.isolation_level) {
        return error_response(request, error_codes::UNKNOWN_ISOLATION);
    }
    if request.replica_id >= 0 && !ctx.authorize_as_broker(BrokerId(request.replica_id)) {
        return error_response(request, ErrorCode::CLUSTER_AUTHORIZATION_FAILED);
    }
    let mut counts: BTreeMap<(&str, i32), usize> = BTreeMap::new();
    for topic in &request.topics {
        for partition in &topic.partitions {
            *counts
                .entry((&topic.name, partition.partition_index))
                .or_default() += 1;
        }
    }
    let mut reported_duplicates = BTreeSet::new();
    // A broker may query every topic: as a replica, or as a consumer to measure consumer lag.
    let is_broker = request.replica_id >= 0 || ctx.sender.is_broker();
    let is_authorized =
        |name: &str| is_broker || ctx.authorize(Operation::Describe, ResourceType::Topic, name);
    let topics = request
        .topics
        .iter()
        .map(|topic| {
            if !is_authorized(&topic.name) {
                return topic_error(topic, ErrorCode::TOPIC_AUTHORIZATION_FAILED);
            }
            let partitions = topic.partitions.iter().filter_map(|partition| {
                let key = (topic.name.as_str(), partition.partition_index);
                if counts[&key] > 1 {
                    // One error for each repeated partition (L-47).
                    return reported_duplicates
                        .insert(key)
                        .then(|| error_result(partition.partition_index, ErrorCode::INVALID_REQUEST));
                }
                Some(handle_one(ctx, request, &topic.name, partition))
            });
            ListOffsetsTopicResponse {
                name: topic.name.clone(),
                partitions: partitions.collect(),
            }
        })
        .filter(|topic| !topic.partitions.is_empty())
        .collect();
    ListOffsetsResponse {
        topics,
        ..Default::default()
    }
}

fn handle_one(
    ctx: &RequestContext,
    request: &ListOffsetsRequest,
    topic: &str,
    partition: &ListOffsetsPartition,
) -> ListOffsetsPartitionResponse {
    let query = OffsetQuery {
        replica: request.replica_id,
        is_read_committed: request.isolation_level == 1,
        version: ctx.version.0,
        timestamp: partition.timestamp,
    };
    match find(ctx, query, topic, partition) {
        Ok(found) => ListOffsetsPartitionResponse {
            partition_index: partition.partition_index,
            ..found
        },
        Err(code) => error_result(partition.partition_index, code),
    }
}

fn find(
    ctx: &RequestContext,
    query: OffsetQuery,
    topic: &str,
    partition: &ListOffsetsPartition,
) -> Result<ListOffsetsPartitionResponse, ErrorCode> {
    let topic = ctx
        .image
        .topic_by_name(topic)
        .ok_or(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)?;
    let state = partitions::by_index(topic, partition.partition_index)
        .ok_or(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)?;
    let id = PartitionId {
        topic: topic.id,
        index: PartitionIndex(partition.partition_index),
    };
    let handle = ctx
        .node
        .partitions
        .find(id, state, ctx.node.id)
        .map_err(error_codes::code_for_unavailable)?;
    let snapshot = handle.snapshot.load_full();
    check_leader(&snapshot, partition.current_leader_epoch, query)?;
    lookup_offset(&ctx.image, &handle, &snapshot, query)
}

/// Checks the leader epoch, then whether this replica may respond (F-3, L-50). Epoch −1 skips the check; any other
/// negative epoch is stale.
fn check_leader(snapshot: &ReplicaSnapshot, provided: i32, query: OffsetQuery) -> Result<(), ErrorCode> {
    if snapshot.view.serving == ServingState::Offline {
        return Err(ErrorCode::KAFKA_STORAGE_ERROR);
    }
    let hint = LeaderHint {
        leader: snapshot.view.leader,
        epoch: snapshot.view.leader_epoch,
    };
    fetch::check_leader_epoch((provided != -1).then_some(LeaderEpoch(provided)), hint)
        .map_err(|refusal| error_codes::code_for_fetch(&refusal))?;
    let leads = matches!(snapshot.view.serving, ServingState::Leader { .. });
    if !leads && query.replica != DEBUGGING_REPLICA_ID {
        return Err(ErrorCode::NOT_LEADER_OR_FOLLOWER);
    }
    Ok(())
}

fn lookup_offset(
    image: &Image,
    handle: &PartitionHandle,
    snapshot: &ReplicaSnapshot,
    query: OffsetQuery,
) -> Result<ListOffsetsPartitionResponse, ErrorCode> {
    let bounds = handle.log.bounds();
    let last_fetchable = match query.replica {
        CONSUMER_REPLICA_ID if query.is_read_committed => bounds.last_stable,
        CONSUMER_REPLICA_ID => bounds.high_watermark,
        _ => bounds.log_end,
    };
    // The committed end is unknown until the high watermark reaches the epoch's start offset (L-49).
    let hwm_lagging = match snapshot.view.serving {
        ServingState::Leader { epoch_start, .. } => {
            query.replica == CONSUMER_REPLICA_ID && bounds.high_watermark < epoch_start.0
        }
        _ => false,
    };
    let not_available = if query.version < OFFSET_NOT_AVAILABLE_MIN_VERSION {
        ErrorCode::LEADER_NOT_AVAILABLE
    } else {
        ErrorCode::OFFSET_NOT_AVAILABLE
    };
    let remote_end = || {
        image
            .is_tiered(handle.id.topic)
            .then(|| image.remote.log(handle.id).end)
    };
    let if_visible = |offset: Option<Offset>| {
        let visible = offset.filter(|offset| (Offset::ZERO..last_fetchable).contains(offset));
        Ok(visible
            .map(|offset| with_epoch(handle, offset))
            .unwrap_or_default())
    };
    let search_result = |found: Result<Option<TimestampedOffset>, LogFault>| match found {
        Ok(Some(found)) => Ok(offset_result(found.offset, found.timestamp, found.leader_epoch)),
        Ok(None) if hwm_lagging => Err(not_available),
        Ok(None) => Ok(ListOffsetsPartitionResponse::default()),
        Err(fault) => Err(error_codes::code_for_fault(&fault)),
    };
    match query.timestamp {
        LATEST if hwm_lagging => Err(not_available),
        LATEST => Ok(offset_result(
            last_fetchable,
            -1,
            Some(snapshot.view.leader_epoch),
        )),
        EARLIEST => Ok(with_epoch(handle, bounds.log_start)),
        EARLIEST_LOCAL if query.version >= 8 => Ok(with_epoch(handle, handle.log.local_start())),
        LATEST_TIERED if query.version >= 9 => if_visible(remote_end().map(|end| Offset(end.0 - 1))),
        EARLIEST_PENDING_UPLOAD if query.version >= 11 => {
            if_visible(remote_end().map(|end| end.max(bounds.log_start)))
        }
        MAX_TIMESTAMP if query.version >= 7 => search_result(handle.log.max_timestamp(last_fetchable)),
        0.. => search_result(handle.log.offset_for_timestamp(query.timestamp, last_fetchable)),
        _ => Err(ErrorCode::UNSUPPORTED_VERSION),
    }
}

/// Returns an offset with its epoch, if the leader epoch cache covers it.
fn with_epoch(handle: &PartitionHandle, offset: Offset) -> ListOffsetsPartitionResponse {
    let epoch = handle.log.epochs().epoch_for_offset(offset);
    offset_result(offset, -1, epoch)
}

fn offset_result(offset: Offset, timestamp: i64, epoch: Option<LeaderEpoch>) -> ListOffsetsPartitionResponse {
    ListOffsetsPartitionResponse {
        timestamp,
        offset: offset.0,
        leader_epoch: epoch.map_or(-1, |epoch| epoch.0),
        ..Default::default()
    }
}

fn error_result(partition_index: i32, error_code: ErrorCode) -> ListOffsetsPartitionResponse {
    ListOffsetsPartitionResponse {
        partition_index,
        error_code,
        ..Default::default()
    }
}

fn topic_error(topic: &ListOffsetsTopic, code: ErrorCode) -> ListOffsetsTopicResponse {
    let partitions = topic.partitions.iter();
    ListOffsetsTopicResponse {
        name: topic.name.clone(),
        partitions: partitions
            .map(|partition| error_result(partition.partition_index, code))
            .collect(),
    }
}

fn error_response(request: &ListOffsetsRequest, code: ErrorCode) -> ListOffsetsResponse {
    ListOffsetsResponse {
        topics: request
            .topics
            .iter()
            .map(|topic| topic_error(topic, code))
            .collect(),
        ..Default::default()
    }
}

impl ErrorResponse<RequestContext, Local> for ListOffsetsRequest {
    fn error_response(&self, _: &RequestContext, code: ErrorCode) -> Option<ListOffsetsResponse> {
        Some(error_response(self, code))
    }
}
