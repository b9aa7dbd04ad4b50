//! ReadReplica: gives a broker that repairs its log this replica's batches, committed or not.

use broker_core::replica::ServingState;
use broker_requests::context::RequestContext;
use broker_requests::private_apis;
use ids::{Offset, PartitionId, PartitionIndex, TopicId};
use local_log::{FirstBatch, ReadView};
use wire::ErrorCode;
use wire::messages::{ReadReplicaRequest, ReadReplicaResponse};

use crate::sources::READ_BYTES_MAX;

/// Handles the request.
pub async fn handle(ctx: RequestContext, request: ReadReplicaRequest) -> ReadReplicaResponse {
    // As for a follower's fetch, which can read the same records.
    if !ctx.authorize_inter_broker() {
        return private_apis::deny(&ctx, &request);
    }
    let id = PartitionId {
        topic: TopicId(request.topic_id),
        index: PartitionIndex(request.partition_index),
    };
    let handle = ctx.node.partitions.get(id);
    let Some(handle) = handle.filter(|handle| handle.snapshot.load().view.serving != ServingState::Offline)
    else {
        return private_apis::fail(&ctx, &request, ErrorCode::NOT_LEADER_OR_FOLLOWER);
    };
    let max_bytes = request.max_bytes.unsigned_abs().min(READ_BYTES_MAX);
    task::run_blocking(move || read(&handle.log, Offset(request.offset), max_bytes)).await
}

fn read(log: &ReadView, offset: Offset, max_bytes: u32) -> ReadReplicaResponse {
    let without_records = |error_code, next: Offset| ReadReplicaResponse {
        error_code,
        next_offset: next.0,
        ..Default::default()
    };
    let bounds = log.bounds();
    if offset < bounds.log_start {
        return without_records(ErrorCode::NONE, bounds.log_start);
    }
    if bounds.log_end <= offset {
        return without_records(ErrorCode::OFFSET_OUT_OF_RANGE, bounds.log_end);
    }
    if let Some(end) = log.end_of_unreadable(offset) {
        return without_records(ErrorCode::KAFKA_STORAGE_ERROR, end);
    }
    let slice = log.read(offset, bounds.log_end, max_bytes, FirstBatch::Always);
    match slice.map(|slice| slice.map(|slice| slice.read())) {
        Ok(Some(Ok(records))) => ReadReplicaResponse {
            records: records.into(),
            ..Default::default()
        },
        Ok(None) => without_records(ErrorCode::NONE, offset.next()),
        Ok(Some(Err(_))) | Err(_) => without_records(ErrorCode::KAFKA_STORAGE_ERROR, Offset(-1)),
    }
}
