//! StreamsGroupHeartbeat (Z-1 to Z-4).
//!
//! This module must not know the members of a group.

use std::sync::Arc;

use broker_requests::context::RequestContext;
use broker_topics::auto_create::TopicCreator;
use groups_core::{
    EndpointPartitions, Generation, StreamsHeartbeat, StreamsHeartbeatResult, TaskRole, TopicName, Topology,
    UserEndpoint,
};
use metadata::security::{Operation, ResourceType};
use server::{Authorize as _, ErrorResponse, topic_names};
use wire::ErrorCode;
use wire::messages::streams_group_heartbeat::{
    Endpoint, EndpointToPartitions, Status, StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse,
    TopicPartition,
};

use super::{convert, internal_topics};
use crate::handlers::api_error::ApiError;
use crate::handlers::group;
use crate::handlers::local::Local;
use crate::handlers::member_events;
use crate::handlers::rebalance_protocol::STREAMS;

/// Handles the request.
pub async fn handle(
    ctx: RequestContext,
    creator: Arc<TopicCreator>,
    request: StreamsGroupHeartbeatRequest,
) -> StreamsGroupHeartbeatResponse {
    match heartbeat(&ctx, request).await {
        Ok(result) => {
            (result.statuses.iter())
                .for_each(|status| internal_topics::create_missing(&ctx, &creator, status));
            success_response(&creator, &result)
        }
        Err(error) => error_response(error),
    }
}

async fn heartbeat(
    ctx: &RequestContext,
    request: StreamsGroupHeartbeatRequest,
) -> Result<Box<StreamsHeartbeatResult>, ApiError> {
    let group = request.group_id.clone();
    STREAMS.check_member(ctx, &group)?;
    let heartbeat =
        to_heartbeat(ctx, request).map_err(|problem| ApiError::new(ErrorCode::INVALID_REQUEST, problem))?;
    (heartbeat.topology.iter()).try_for_each(|topology| check_topics(ctx, topology))?;
    let instance = heartbeat.instance.clone();
    let reply = group::call_coordinator(ctx, &group, heartbeat).await?;
    let result =
        reply.inspect_err(|reason| member_events::record_rejection(ctx, &group, instance, *reason, ""))?;
    if result.epoch < groups_core::Generation::JOIN {
        member_events::watch_leave(ctx, &group, result.member.clone());
    }
    Ok(result)
}

fn check_topics(ctx: &RequestContext, topology: &Topology) -> Result<(), ApiError> {
    let names = || topology.topics().map(TopicName::as_str);
    if let Some(name) = names().find(|name| topic_names::is_internal(name) || !topic_names::is_valid(name)) {
        let message = format!(
            "the topology is invalid: {name:.249} is an internal topic of the cluster, or not a valid topic name"
        );
        return Err(ApiError::new(ErrorCode::STREAMS_INVALID_TOPOLOGY, message));
    }
    if let Some(name) = names().find(|name| !ctx.authorize(Operation::Describe, ResourceType::Topic, name)) {
        let message = format!("the client is not authorized to describe the topic {name}");
        return Err(ApiError::new(ErrorCode::TOPIC_AUTHORIZATION_FAILED, message));
    }
    Ok(())
}

fn to_heartbeat(
    ctx: &RequestContext,
    request: StreamsGroupHeartbeatRequest,
) -> Result<StreamsHeartbeat, &'static str> {
    let mut subtopologies = request
        .topology
        .iter()
        .flat_map(|topology| &topology.subtopologies);
    if subtopologies.any(|subtopology| !subtopology.source_topic_regex.is_empty()) {
        return Err(
            "a streams group cannot subscribe by pattern; name the source topics, or set group.protocol=classic",
        );
    }
    let owned = match (
        &request.active_tasks,
        &request.standby_tasks,
        &request.warmup_tasks,
    ) {
        (Some(active), Some(standby), Some(warmup)) => Some(convert::to_tasks(active, standby, warmup)),
        (None, None, None) => None,
        _ => return Err("a member must send all three lists of tasks, or none"),
    };
    Ok(StreamsHeartbeat {
        group: request.group_id.into(),
        member: request.member_id.into(),
        epoch: Generation(request.member_epoch),
        instance: request.instance_id.map(Into::into),
        rack: request.rack_id,
        client: group::client_info(ctx),
        rebalance_timeout_ms: Some(request.rebalance_timeout_ms).filter(|timeout| *timeout != -1),
        topology: request.topology.map(convert::to_topology),
        owned,
        process: request.process_id,
        endpoint: request
            .user_endpoint
            .map(|Endpoint { host, port }| UserEndpoint { host, port }),
        endpoints_epoch: request.endpoint_information_epoch,
        tags: request
            .client_tags
            .map(|tags| tags.into_iter().map(|tag| (tag.key, tag.value)).collect()),
        task_offsets: request.task_offsets.map(convert::to_offsets),
        task_end_offsets: request.task_end_offsets.map(convert::to_offsets),
        requests_shutdown: request.shutdown_application,
        is_old_client: ctx.version.0 == 0,
    })
}

fn success_response(
    creator: &TopicCreator,
    result: &StreamsHeartbeatResult,
) -> StreamsGroupHeartbeatResponse {
    let tasks = |role| {
        result
            .tasks
            .as_ref()
            .map(|tasks| convert::from_tasks(tasks, role))
    };
    let statuses = result.statuses.iter().map(|status| Status {
        status_code: convert::status_code(status),
        status_detail: internal_topics::status_detail(creator, status),
    });
    StreamsGroupHeartbeatResponse {
        member_id: result.member.to_string(),
        member_epoch: result.epoch.0,
        heartbeat_interval_ms: group::millis(result.interval),
        task_offset_interval_ms: group::millis(result.task_offset_interval),
        acceptable_recovery_lag: result.acceptable_recovery_lag.unwrap_or(-1),
        status: Some(statuses.collect()),
        active_tasks: tasks(TaskRole::Active),
        standby_tasks: tasks(TaskRole::Standby),
        warmup_tasks: tasks(TaskRole::Warmup),
        topology_description_required: result.requests_description,
        endpoint_information_epoch: result.endpoints_epoch,
        partitions_by_user_endpoint: result
            .endpoints
            .as_deref()
            .map(|all| all.iter().map(from_endpoint).collect()),
        ..Default::default()
    }
}

fn from_endpoint(served: &EndpointPartitions) -> EndpointToPartitions {
    let topic = |(name, partitions): &(TopicName, Vec<i32>)| TopicPartition {
        topic: name.to_string(),
        partitions: partitions.clone(),
    };
    EndpointToPartitions {
        user_endpoint: Endpoint {
            host: served.endpoint.host.clone(),
            port: served.endpoint.port,
        },
        active_partitions: served.active.iter().map(topic).collect(),
        standby_partitions: served.standby.iter().map(topic).collect(),
    }
}

fn error_response(error: ApiError) -> StreamsGroupHeartbeatResponse {
    StreamsGroupHeartbeatResponse {
        error_code: error.code,
        error_message: error.message,
        ..Default::default()
    }
}

impl ErrorResponse<RequestContext, Local> for StreamsGroupHeartbeatRequest {
    fn error_response(&self, _: &RequestContext, code: ErrorCode) -> Option<StreamsGroupHeartbeatResponse> {
        Some(error_response(code.into()))
    }
}
