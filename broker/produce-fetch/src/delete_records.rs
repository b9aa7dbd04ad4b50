//! DeleteRecords: advances the log start offset on the leader and every live replica (L-27).
//!
//! This module must not decide how far the log start offset advances. The replica decides that.

use std::collections::BTreeMap;
use std::time::Duration;

use broker_partitions::error_codes;
use broker_partitions::event::{DelayedDeleteRecords, Event};
use broker_requests::context::RequestContext;
use broker_requests::partitions;
use ids::{Moment, PartitionId, PartitionIndex};
use metadata::security::{Operation, ResourceType};
use server::errors::TIMED_OUT;
use server::{Authorize as _, ErrorResponse, topic_names};
use tokio::sync::oneshot;
use wire::ErrorCode;
use wire::messages::delete_records::{
    DeleteRecordsPartitionResult, DeleteRecordsRequest, DeleteRecordsResponse, DeleteRecordsTopicResult,
};

use super::local::Local;

/// The low watermark in a response when it is unknown or nothing was deleted.
const UNKNOWN: i64 = -1;

/// Offsets by topic and partition. A partition listed twice uses its last offset and gets one result.
type RequestedOffsets = BTreeMap<String, BTreeMap<i32, i64>>;

/// Handles the request.
pub async fn handle(ctx: RequestContext, request: DeleteRecordsRequest) -> DeleteRecordsResponse {
    let timeout = Duration::from_millis(u64::try_from(request.timeout_ms).unwrap_or(0));
    let deadline = ctx.node.now().after(timeout);
    let mut started = Vec::new();
    for (topic, partitions) in requested_offsets(&request) {
        let is_authorized = ctx.authorize(Operation::Delete, ResourceType::Topic, &topic);
        for (partition, before) in partitions {
            let work = if is_authorized {
                start_deletion(&ctx, &topic, partition, before).await
            } else {
                Err(ErrorCode::TOPIC_AUTHORIZATION_FAILED)
            };
            started.push((topic.clone(), partition, work));
        }
    }
    let mut responses: Vec<DeleteRecordsTopicResult> = Vec::new();
    for (topic, partition, work) in started {
        let result = match work {
            Ok((id, deletion)) => await_deletion(&ctx, id, deletion, deadline, partition).await,
            Err(code) => error_result(partition, code),
        };
        match responses.last_mut().filter(|last| last.name == topic) {
            Some(last) => last.partitions.push(result),
            None => responses.push(DeleteRecordsTopicResult {
                name: topic,
                partitions: vec![result],
            }),
        }
    }
    DeleteRecordsResponse {
        topics: responses,
        ..Default::default()
    }
}

fn requested_offsets(request: &DeleteRecordsRequest) -> RequestedOffsets {
    let mut requested = RequestedOffsets::new();
    for topic in &request.topics {
        for partition in &topic.partitions {
            let offsets = requested.entry(topic.name.clone()).or_default();
            offsets.insert(partition.partition_index, partition.offset);
        }
    }
    requested
}

async fn start_deletion(
    ctx: &RequestContext,
    topic: &str,
    partition: i32,
    before: i64,
) -> Result<(PartitionId, DelayedDeleteRecords), ErrorCode> {
    let found = ctx
        .image
        .topic_by_name(topic)
        .ok_or(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)?;
    let state = partitions::by_index(found, partition).ok_or(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)?;
    if topic_names::is_internal(topic) {
        return Err(ErrorCode::INVALID_TOPIC_EXCEPTION);
    }
    if ctx.schema_rules().get(topic).is_protected {
        return Err(ErrorCode::POLICY_VIOLATION);
    }
    let id = PartitionId {
        topic: found.id,
        index: PartitionIndex(partition),
    };
    let handle = ctx
        .node
        .partitions
        .find(id, state, ctx.node.id)
        .map_err(error_codes::code_for_unavailable)?;
    let (reply, result) = oneshot::channel();
    handle.lane.send(Event::DeleteRecords {
        partition: id,
        before,
        reply,
    });
    let result = result.await.map_err(|_| ErrorCode::NOT_LEADER_OR_FOLLOWER)?;
    let deletion = result.map_err(|failure| error_codes::code_for_deletion(&failure))?;
    Ok((id, deletion))
}

async fn await_deletion(
    ctx: &RequestContext,
    id: PartitionId,
    deletion: DelayedDeleteRecords,
    deadline: Moment,
    partition: i32,
) -> DeleteRecordsPartitionResult {
    let DelayedDeleteRecords { waiter, outcome } = deletion;
    let remaining = deadline.since(ctx.node.now());
    let error_code = match task::timeout(remaining, outcome).await {
        Ok(Ok(outcome)) => error_codes::code_for_wait(outcome),
        Ok(Err(_)) => ErrorCode::NOT_LEADER_OR_FOLLOWER,
        Err(_) => {
            if let Some(handle) = ctx.node.partitions.get(id) {
                handle.lane.send(Event::CancelWait(id, waiter));
            }
            TIMED_OUT
        }
    };
    let is_known = [ErrorCode::NONE, TIMED_OUT].contains(&error_code);
    let low_watermark = if is_known {
        low_watermark(ctx, id).await
    } else {
        UNKNOWN
    };
    DeleteRecordsPartitionResult {
        partition_index: partition,
        low_watermark,
        error_code,
    }
}

async fn low_watermark(ctx: &RequestContext, id: PartitionId) -> i64 {
    let Some(handle) = ctx.node.partitions.get(id) else {
        return UNKNOWN;
    };
    let (reply, receiver) = oneshot::channel();
    handle.lane.send(Event::LowWatermark(id, reply));
    receiver.await.ok().flatten().map_or(UNKNOWN, |start| start.0.0)
}

fn error_result(partition: i32, code: ErrorCode) -> DeleteRecordsPartitionResult {
    DeleteRecordsPartitionResult {
        partition_index: partition,
        low_watermark: UNKNOWN,
        error_code: code,
    }
}

impl ErrorResponse<RequestContext, Local> for DeleteRecordsRequest {
    fn error_response(&self, _: &RequestContext, code: ErrorCode) -> Option<DeleteRecordsResponse> {
        let topics = requested_offsets(self)
            .into_iter()
            .map(|(name, partitions)| DeleteRecordsTopicResult {
                name,
                partitions: partitions
                    .into_keys()
                    .map(|partition| error_result(partition, code))
                    .collect(),
            });
        Some(DeleteRecordsResponse {
            topics: topics.collect(),
            ..Default::default()
        })
    }
}

#[cfg(test)]
mod tests {
    use wire::messages::delete_records::{DeleteRecordsPartition, DeleteRecordsTopic};

    use super::*;

    #[test]
    fn duplicate_partition_uses_the_last_offset() {
        let partition = |partition_index, offset| DeleteRecordsPartition {
            partition_index,
            offset,
        };
        let topic = |partitions| DeleteRecordsTopic {
            name: "t".into(),
            partitions,
        };
        let request = DeleteRecordsRequest {
            topics: vec![
                topic(vec![partition(0, 2), partition(0, 1)]),
                topic(vec![partition(0, 3)]),
            ],
            timeout_ms: 0,
        };
        assert_eq!(requested_offsets(&request)["t"], BTreeMap::from([(0, 3)]));
    }
}
