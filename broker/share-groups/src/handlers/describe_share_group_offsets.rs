//! DescribeShareGroupOffsets (H-15). The lag is the number of records below the high watermark that are neither
//! acknowledged, archived nor deleted.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use broker_groups::handlers::api_error::ApiError;
use broker_replication::leader_offsets;
use broker_requests::context::RequestContext;
use coordinator_shard::encoding::group_by_topic_id;
use futures::future::join_all;
use groups_core::Partitions;
use ids::{Offset, PartitionId, PartitionIndex, TopicId, Uuid};
use metadata::security::{Operation, ResourceType};
use server::{Authorize as _, ErrorResponse};
use share_groups_core::{SharePartitionKey, StoredState};
use wire::ErrorCode;
use wire::messages::describe_share_group_offsets::{
    DescribeShareGroupOffsetsRequest as DescribeRequest,
    DescribeShareGroupOffsetsRequestGroup as RequestGroup,
    DescribeShareGroupOffsetsRequestTopic as RequestTopic,
    DescribeShareGroupOffsetsResponse as DescribeResponse,
    DescribeShareGroupOffsetsResponseGroup as ResponseGroup,
    DescribeShareGroupOffsetsResponsePartition as ResponsePartition,
    DescribeShareGroupOffsetsResponseTopic as ResponseTopic,
};

use super::local::Local;
use super::{access, in_flight};
use crate::registry::ShareRegistry;
use crate::state_client;

/// First version with the lag.
const LAG_MIN_VERSION: i16 = 1;

/// Handles the request.
pub async fn handle(
    ctx: RequestContext,
    share: Arc<ShareRegistry>,
    request: DescribeRequest,
) -> DescribeResponse {
    let mut groups = Vec::with_capacity(request.groups.len());
    for requested in &request.groups {
        let topics = match access::check_admin(&ctx, &share, Operation::Describe, &requested.group_id) {
            Ok(()) if request.describe_in_flight => {
                Ok(in_flight::describe(&ctx, &share, &requested.group_id))
            }
            Ok(()) => describe(&ctx, &share, requested).await,
            Err(error) => Err(error),
        };
        groups.push(group_result(&requested.group_id, topics));
    }
    DescribeResponse {
        groups,
        ..Default::default()
    }
}

async fn describe(
    ctx: &RequestContext,
    share: &Arc<ShareRegistry>,
    requested: &RequestGroup,
) -> Result<Vec<ResponseTopic>, ApiError> {
    let initialized = access::describe(ctx, &requested.group_id)
        .await?
        .map(|group| group.initialized)
        .unwrap_or_default();
    let topics = requested
        .topics
        .clone()
        .unwrap_or_else(|| visible_topics(ctx, &initialized));
    let mut topics: Vec<_> = topics
        .into_iter()
        .map(|topic| without_offsets(ctx, topic))
        .collect();
    let id = |topic: Uuid, index| PartitionId {
        topic: TopicId(topic),
        index: PartitionIndex(index),
    };
    let partition_ids = topics.iter().flat_map(|topic| {
        topic
            .partitions
            .iter()
            .map(|partition| id(topic.topic_id, partition.partition_index))
    });
    let partition_ids = partition_ids.filter(|id| initialized.contains(id)).collect();
    let mut states = read_states(share, &requested.group_id, &partition_ids).await?;
    let logs = async {
        if ctx.version.0 < LAG_MIN_VERSION {
            return BTreeMap::new();
        }
        readable_offsets(ctx, partition_ids).await
    };
    let (logs, ()) = tokio::join!(logs, forget_lost_records(ctx, &mut states));
    for topic in &mut topics {
        for partition in &mut topic.partitions {
            let id = id(topic.topic_id, partition.partition_index);
            if let Some(state) = states.get(&id) {
                add_offsets(partition, state, logs.get(&id).cloned());
            }
        }
    }
    Ok(topics)
}

fn visible_topics(ctx: &RequestContext, partitions: &Partitions) -> Vec<RequestTopic> {
    let topics = group_by_topic_id(partitions)
        .into_iter()
        .filter_map(|(topic, partitions)| {
            let topic_name = ctx.image.topics.get(&topic)?.name.clone();
            let is_visible = ctx.authorize_for_listing(ResourceType::Topic, &topic_name);
            is_visible.then_some(RequestTopic {
                topic_name,
                partitions,
            })
        });
    topics.collect()
}

/// Returns a topic's result as if the group had never read it. An unknown or unauthorized topic has no ID.
fn without_offsets(ctx: &RequestContext, requested: RequestTopic) -> ResponseTopic {
    let is_authorized = ctx.authorize(Operation::Describe, ResourceType::Topic, &requested.topic_name);
    let topic = if is_authorized {
        ctx.image.topic_by_name(&requested.topic_name)
    } else {
        None
    };
    let partitions = requested
        .partitions
        .into_iter()
        .map(|partition_index| ResponsePartition {
            partition_index,
            start_offset: -1,
            error_code: if is_authorized {
                ErrorCode::NONE
            } else {
                ErrorCode::TOPIC_AUTHORIZATION_FAILED
            },
            ..Default::default()
        });
    ResponseTopic {
        topic_name: requested.topic_name,
        topic_id: topic.map_or(Uuid::ZERO, |topic| topic.id.0),
        partitions: partitions.collect(),
    }
}

/// An unavailable share coordinator fails the whole group, because its partitions would look unread.
async fn read_states(
    share: &Arc<ShareRegistry>,
    group: &str,
    partitions: &BTreeSet<PartitionId>,
) -> Result<BTreeMap<PartitionId, StoredState>, ApiError> {
    let reads = partitions.iter().map(|partition| async {
        let key = SharePartitionKey {
            group: group.into(),
            partition: *partition,
        };
        let reply =
            state_client::call_until_decided(share, &key, share_groups_core::Operation::Summarize).await;
        Some((*partition, reply.ok()??))
    });
    let states = task::timeout(share.state_timeout, join_all(reads)).await;
    let unavailable = |_| {
        ApiError::new(
            ErrorCode::COORDINATOR_NOT_AVAILABLE,
            "a share coordinator is unavailable",
        )
    };
    Ok(states.map_err(unavailable)?.into_iter().flatten().collect())
}

async fn readable_offsets(
    ctx: &RequestContext,
    partitions: BTreeSet<PartitionId>,
) -> BTreeMap<PartitionId, Range<Offset>> {
    let (starts, ends) = tokio::join!(
        leader_offsets::log_starts(&ctx.node, &ctx.image, partitions.clone()),
        leader_offsets::high_watermarks(&ctx.node, &ctx.image, partitions),
    );
    let range = |(id, end)| Some((id, *starts.get(&id)?..end));
    ends.into_iter().filter_map(range).collect()
}

/// Does what the next fetch will do after an unclean election, so that a group without members shows its new jobs.
async fn forget_lost_records(ctx: &RequestContext, states: &mut BTreeMap<PartitionId, StoredState>) {
    let past_epoch = |(id, state): (&PartitionId, &StoredState)| {
        let epoch = state.leader_epoch?;
        (epoch < ctx.image.partition(*id)?.leader_epoch).then_some((*id, epoch))
    };
    let epochs = states.iter().filter_map(past_epoch).collect();
    for (id, end) in leader_offsets::epoch_ends(&ctx.node, &ctx.image, &epochs).await {
        states.entry(id).and_modify(|state| state.progress.truncate(end));
    }
}

fn add_offsets(partition: &mut ResponsePartition, state: &StoredState, log: Option<Range<Offset>>) {
    let Some(start) = state.progress.start() else {
        return;
    };
    partition.start_offset = start.0;
    partition.leader_epoch = state.leader_epoch.map_or(0, |epoch| epoch.0);
    partition.lag = log.map_or(-1, |log| state.progress.lag(log));
}

fn group_result(group: &str, topics: Result<Vec<ResponseTopic>, ApiError>) -> ResponseGroup {
    let error = topics.as_ref().err().cloned().unwrap_or_default();
    ResponseGroup {
        group_id: group.to_owned(),
        topics: topics.unwrap_or_default(),
        error_code: error.code,
        error_message: error.message,
    }
}

impl ErrorResponse<RequestContext, Local> for DescribeRequest {
    fn error_response(&self, _: &RequestContext, code: ErrorCode) -> Option<DescribeResponse> {
        let groups = self
            .groups
            .iter()
            .map(|group| group_result(&group.group_id, Err(code.into())));
        Some(DescribeResponse {
            groups: groups.collect(),
            ..Default::default()
        })
    }
}
