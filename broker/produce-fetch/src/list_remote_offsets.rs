//! Extends the timestamp lookups of ListOffsets to the object store, after the local logs have been searched.

use std::collections::BTreeMap;
use std::time::Duration;

use broker_requests::context::RequestContext;
use futures::future::join_all;
use ids::{PartitionId, PartitionIndex};
use local_log::TimestampedOffset;
use wire::ErrorCode;
use wire::messages::list_offsets::{ListOffsetsPartitionResponse, ListOffsetsRequest, ListOffsetsResponse};

pub(super) const MAX_TIMESTAMP: i64 = -3;

/// Returns true if a query needs a search of the records.
pub(super) fn is_search(timestamp: i64) -> bool {
    timestamp >= 0 || timestamp == MAX_TIMESTAMP
}

/// Replaces each local result for which the store has an earlier record.
#[doc(alias = "DelayedRemoteListOffsets")]
pub(super) async fn search(
    ctx: &RequestContext,
    request: &ListOffsetsRequest,
    response: &mut ListOffsetsResponse,
) {
    let mut timestamps = BTreeMap::new();
    for topic in &request.topics {
        let searches = topic
            .partitions
            .iter()
            .filter(|partition| is_search(partition.timestamp));
        timestamps.extend(searches.map(|partition| {
            (
                (topic.name.as_str(), partition.partition_index),
                partition.timestamp,
            )
        }));
    }
    let timeout = match (request.timeout_ms, &ctx.storage.remote) {
        (..=0, Some(remote)) => remote.limits.current().list_offsets_timeout,
        (given, _) => Duration::from_millis(given.unsigned_abs().into()),
    };
    let mut searches = Vec::new();
    for topic in &mut response.topics {
        for result in topic
            .partitions
            .iter_mut()
            .filter(|result| result.error_code == ErrorCode::NONE)
        {
            if let Some(timestamp) = timestamps.get(&(topic.name.as_str(), result.partition_index))
                && let Some(known) = ctx.image.topic_by_name(&topic.name)
            {
                let id = PartitionId {
                    topic: known.id,
                    index: PartitionIndex(result.partition_index),
                };
                searches.push(update_result(ctx, id, *timestamp, timeout, result));
            }
        }
    }
    join_all(searches).await;
}

async fn update_result(
    ctx: &RequestContext,
    id: PartitionId,
    timestamp: i64,
    timeout: Duration,
    result: &mut ListOffsetsPartitionResponse,
) {
    let searched = task::timeout(timeout, search_partition(ctx, id, timestamp, result)).await;
    match searched.unwrap_or(Err(ErrorCode::REQUEST_TIMED_OUT)) {
        Ok(None) => {}
        Ok(Some(found)) => {
            result.offset = found.offset.0;
            result.timestamp = found.timestamp;
            result.leader_epoch = found.leader_epoch.map_or(-1, |epoch| epoch.0);
        }
        Err(error_code) => {
            *result = ListOffsetsPartitionResponse {
                partition_index: id.index.0,
                error_code,
                ..Default::default()
            }
        }
    }
}

async fn search_partition(
    ctx: &RequestContext,
    id: PartitionId,
    timestamp: i64,
    local: &ListOffsetsPartitionResponse,
) -> Result<Option<TimestampedOffset>, ErrorCode> {
    let handle = &ctx
        .node
        .partitions
        .get(id)
        .ok_or(ErrorCode::NOT_LEADER_OR_FOLLOWER)?;
    let log = ctx.storage.tiered_log(handle);
    match timestamp {
        _ if log.remote_offsets().is_empty() => Ok(None),
        // The local record with the highest timestamp is not visible to the client yet (L-48).
        MAX_TIMESTAMP if local.offset < 0 && handle.log.size_bytes() > 0 => Ok(None),
        MAX_TIMESTAMP => log.remote_max_timestamp(local.timestamp).await,
        _ => log.remote_offset_for_timestamp(timestamp).await,
    }
}
