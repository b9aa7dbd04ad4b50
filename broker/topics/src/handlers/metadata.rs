//! Metadata: the brokers and topics in this broker's metadata image.
//!
//! This module must not mix two images in one response. This module also must not create a topic. The controller
//! creates topics.

use std::collections::BTreeSet;
use std::sync::Arc;

use broker_metrics::client_failures::Cause;
use broker_requests::context::RequestContext;
use broker_requests::partitions::{self, LeaderStatus, SupportsListenerNotFound};
use ids::{TopicId, Uuid};
use metadata::image::{Partition, Topic};
use metadata::security::{Operation, ResourceType};
use server::{AdminContext as _, Authorize as _, ErrorResponse, authorized_operations, topic_names};
use wire::messages::metadata::{
    MetadataRequest, MetadataRequestTopic, MetadataResponse, MetadataResponseBroker,
    MetadataResponsePartition, MetadataResponseTopic,
};
use wire::{ApiKey, ErrorCode};

use super::local::Local;
use crate::auto_create::TopicCreator;

/// Handles the request.
pub fn handle(
    ctx: &RequestContext,
    creator: &Arc<TopicCreator>,
    request: &MetadataRequest,
) -> MetadataResponse {
    let version = ctx.version.0;
    if has_unsupported_ids(version, request) {
        return MetadataResponse {
            error_code: ErrorCode::NONE,
            ..error_response(request, ctx, ErrorCode::INVALID_REQUEST)
        };
    }
    let requested = match &request.topics {
        None => None,
        Some(topics) if version == 0 && topics.is_empty() => None,
        Some(topics) => Some(topics),
    };
    let topics = match requested {
        None => ctx
            .image
            .topic_names
            .iter()
            .filter(|(name, _)| ctx.authorize_quietly(Operation::Describe, ResourceType::Topic, name))
            .filter_map(|(name, _)| describe_if_exists(ctx, request, name))
            .collect(),
        Some(topics) if topics.iter().any(|topic| !topic.topic_id.is_zero()) => by_id(ctx, request, topics),
        Some(topics) => by_name(ctx, creator, request, topics),
    };
    MetadataResponse {
        topics,
        ..base_response(ctx, request)
    }
}

/// Builds the response without topics.
fn base_response(ctx: &RequestContext, request: &MetadataRequest) -> MetadataResponse {
    let brokers = ctx
        .image
        .brokers
        .iter()
        .filter(|(_, broker)| !broker.fenced)
        .filter_map(|(id, broker)| {
            let endpoint = broker.endpoint(&ctx.listener)?;
            Some(MetadataResponseBroker {
                node_id: id.0,
                host: endpoint.host.clone(),
                port: i32::from(endpoint.port),
                rack: broker.rack.clone(),
            })
        })
        .collect();
    MetadataResponse {
        brokers,
        cluster_id: Some(ctx.cluster_id().to_owned()),
        controller_id: ctx.any_live_broker(),
        cluster_authorized_operations: if request.include_cluster_authorized_operations {
            authorized_operations::for_cluster(ctx)
        } else {
            authorized_operations::OMITTED
        },
        ..Default::default()
    }
}

/// Returns true for topic IDs in versions 10 and 11, which have the field but may not use it.
fn has_unsupported_ids(version: i16, request: &MetadataRequest) -> bool {
    let mut topics = request.topics.iter().flatten();
    (10..=11).contains(&version) && topics.any(|topic| topic.name.is_none() || !topic.topic_id.is_zero())
}

fn by_id(
    ctx: &RequestContext,
    request: &MetadataRequest,
    topics: &[MetadataRequestTopic],
) -> Vec<MetadataResponseTopic> {
    let ids: BTreeSet<Uuid> = topics
        .iter()
        .map(|topic| topic.topic_id)
        .filter(|id| !id.is_zero())
        .collect();
    let rejected = |id, error_code| MetadataResponseTopic {
        error_code,
        name: None,
        topic_id: id,
        topic_authorized_operations: authorized_operations::OMITTED,
        ..Default::default()
    };
    ids.into_iter()
        .map(|id| match ctx.image.topics.get(&TopicId(id)) {
            Some(topic) if ctx.authorize(Operation::Describe, ResourceType::Topic, &topic.name) => {
                describe_topic(ctx, request, topic)
            }
            // The existence of a topic ID is not secret, but its name is.
            Some(_) => rejected(id, ErrorCode::TOPIC_AUTHORIZATION_FAILED),
            None => rejected(id, ErrorCode::UNKNOWN_TOPIC_ID),
        })
        .collect()
}

fn by_name(
    ctx: &RequestContext,
    creator: &Arc<TopicCreator>,
    request: &MetadataRequest,
    topics: &[MetadataRequestTopic],
) -> Vec<MetadataResponseTopic> {
    // A null name without an ID is invalid. Kafka's handler crashes on it.
    if topics.iter().any(|topic| topic.name.is_none()) {
        return error_response(request, ctx, ErrorCode::UNKNOWN_SERVER_ERROR).topics;
    }
    let names: BTreeSet<&str> = topics.iter().filter_map(|topic| topic.name.as_deref()).collect();
    let can_describe = |name: &&str| ctx.authorize(Operation::Describe, ResourceType::Topic, name);
    let (authorized, mut unauthorized): (Vec<&str>, Vec<&str>) = names.into_iter().partition(can_describe);
    let mut missing = Vec::new();
    let mut responses: Vec<MetadataResponseTopic> = authorized
        .into_iter()
        .filter_map(|name| {
            let found = describe_if_exists(ctx, request, name);
            if found.is_none() {
                missing.push(name);
            }
            found
        })
        .collect();
    let create =
        ctx.node.settings.topics.auto_create && (request.allow_auto_topic_creation || ctx.version.0 < 4);
    if create && !missing.is_empty() {
        let can_create_any = ctx.authorize_cluster_quietly(Operation::Create);
        let can_create =
            |name: &&str| can_create_any || ctx.authorize(Operation::Create, ResourceType::Topic, name);
        let (creatable, not_creatable): (Vec<&str>, Vec<&str>) = missing.into_iter().partition(can_create);
        let valid = creatable
            .iter()
            .copied()
            .filter(|name| topic_names::is_valid(name));
        creator.request_by_name(ctx.caller(), valid);
        missing = creatable;
        unauthorized.extend(not_creatable);
    }
    for name in missing {
        let mut response = unknown_topic(ctx, request, name);
        if create && breaks_policy(ctx, creator, name) {
            response.error_code = ErrorCode::POLICY_VIOLATION;
        }
        ctx.note_topic_error(response.error_code, name, Default::default());
        if create && creator.attempts.lacks_brokers(name) {
            ctx.record_failure(ApiKey::Metadata, Cause::DefaultsRejected, name.to_owned());
        }
        responses.push(response);
    }
    responses.extend(unauthorized.into_iter().map(unauthorized_topic));
    responses
}

/// No client waits for an automatic creation, so it learns of the rejection with its next request.
fn breaks_policy(ctx: &RequestContext, creator: &Arc<TopicCreator>, name: &str) -> bool {
    !ctx.image.security.policies.is_empty()
        && creator
            .attempts
            .has_policy_violation(name, ctx.peer.principal.to_string(), ctx.node.now())
}

fn unknown_topic(ctx: &RequestContext, request: &MetadataRequest, name: &str) -> MetadataResponseTopic {
    MetadataResponseTopic {
        error_code: if topic_names::is_valid(name) {
            ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
        } else {
            ErrorCode::INVALID_TOPIC_EXCEPTION
        },
        name: Some(name.to_owned()),
        is_internal: topic_names::is_internal(name),
        topic_authorized_operations: topic_operations(ctx, request, name),
        ..Default::default()
    }
}

/// Returns the entry for a topic that the client may not describe, whether or not it exists.
fn unauthorized_topic(name: &str) -> MetadataResponseTopic {
    MetadataResponseTopic {
        error_code: ErrorCode::TOPIC_AUTHORIZATION_FAILED,
        name: Some(name.to_owned()),
        topic_authorized_operations: authorized_operations::OMITTED,
        ..Default::default()
    }
}

fn topic_operations(ctx: &RequestContext, request: &MetadataRequest, name: &str) -> i32 {
    if request.include_topic_authorized_operations {
        authorized_operations::for_resource(ctx, ResourceType::Topic, name)
    } else {
        authorized_operations::OMITTED
    }
}

fn describe_if_exists(
    ctx: &RequestContext,
    request: &MetadataRequest,
    name: &str,
) -> Option<MetadataResponseTopic> {
    ctx.image
        .topic_by_name(name)
        .map(|topic| describe_topic(ctx, request, topic))
}

fn describe_topic(ctx: &RequestContext, request: &MetadataRequest, topic: &Topic) -> MetadataResponseTopic {
    MetadataResponseTopic {
        error_code: ErrorCode::NONE,
        name: Some(topic.name.clone()),
        topic_id: topic.id.0,
        is_internal: topic_names::is_internal(&topic.name),
        partitions: topic
            .partitions
            .iter()
            .map(|(index, partition)| describe_partition(ctx, index.0, partition))
            .collect(),
        topic_authorized_operations: topic_operations(ctx, request, &topic.name),
    }
}

fn describe_partition(ctx: &RequestContext, index: i32, partition: &Partition) -> MetadataResponsePartition {
    let version = ctx.version.0;
    let supports = if version < 6 {
        SupportsListenerNotFound::No
    } else {
        SupportsListenerNotFound::Yes
    };
    let leader_status = partitions::leader_status(&ctx.image, &ctx.listener, partition);
    if let LeaderStatus::Unreachable(leader) = leader_status {
        ctx.record_failure(ApiKey::Metadata, Cause::ListenerMissing(leader.0), String::new());
    }
    let offline = partitions::offline_replicas(&ctx.image, &ctx.listener, partition);
    let mut code = partitions::code_for_leader_status(leader_status, supports);
    let mut replicas = partitions::broker_ids(&partition.replicas);
    let mut isr = partitions::broker_ids(&partition.isr);
    if version == 0 {
        // Version 0 lists only live replicas and returns an error if some are missing.
        if code == ErrorCode::NONE && !offline.is_empty() {
            code = ErrorCode::REPLICA_NOT_AVAILABLE;
        }
        replicas.retain(|id| !offline.contains(id));
        isr.retain(|id| !offline.contains(id));
    }
    MetadataResponsePartition {
        error_code: code,
        partition_index: index,
        leader_id: match leader_status {
            LeaderStatus::Available(leader) => leader.0,
            LeaderStatus::NoLeader | LeaderStatus::Unreachable(_) => -1,
        },
        leader_epoch: partition.leader_epoch.0,
        replica_nodes: replicas,
        isr_nodes: isr,
        offline_replicas: offline,
    }
}

fn error_response(request: &MetadataRequest, ctx: &RequestContext, code: ErrorCode) -> MetadataResponse {
    let topics = request
        .topics
        .iter()
        .flatten()
        .map(|topic| MetadataResponseTopic {
            error_code: code,
            name: Some(topic.name.clone().unwrap_or_default()),
            topic_id: topic.topic_id,
            ..Default::default()
        });
    MetadataResponse {
        topics: topics.collect(),
        error_code: code,
        ..base_response(ctx, request)
    }
}

impl ErrorResponse<RequestContext, Local> for MetadataRequest {
    fn error_response(&self, ctx: &RequestContext, code: ErrorCode) -> Option<MetadataResponse> {
        Some(error_response(self, ctx, code))
    }
}
