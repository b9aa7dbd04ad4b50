//! DeleteTopics: rejects malformed entries and forwards the rest (R2.40 to R2.43).
//!
//! This module must not decide on a topic. The controller makes that decision.

use std::collections::BTreeMap;

use config::keys;
use grpc::v1;
use ids::{TopicId, Uuid};
use metadata::security::{Operation, ResourceType};
use wire::messages::delete_topics::{DeletableTopicResult, DeleteTopicsRequest, DeleteTopicsResponse};
use wire::{ApiVersion, ErrorCode};

use crate::context::{AdminContext, ErrorResponse};
use crate::errors;

/// First version that names topics by id.
const TOPIC_IDS_MIN_VERSION: i16 = 6;
/// First version whose clients know that deletion can be disabled.
const DELETION_DISABLED_MIN_VERSION: i16 = 3;

/// One topic as the request names it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct RequestedTopic {
    name: Option<String>,
    id: Uuid,
}

/// Handles the request.
pub async fn handle(ctx: impl AdminContext, request: DeleteTopicsRequest) -> DeleteTopicsResponse {
    let requested = requested_topics(&ctx, &request);
    if !ctx.node().config.get(keys::DELETE_TOPIC_ENABLE) {
        let code = if ctx.version().0 < DELETION_DISABLED_MIN_VERSION {
            ErrorCode::INVALID_REQUEST
        } else {
            ErrorCode::TOPIC_DELETION_DISABLED
        };
        let responses = requested
            .iter()
            .map(|entry| error_result(entry, code, "topic deletion is disabled"))
            .collect();
        return DeleteTopicsResponse {
            responses,
            ..Default::default()
        };
    }
    let (rejected, forwarded) = validate_topics(requested);
    audit_hidden_denials(&ctx, &forwarded);
    let mut response = if forwarded.is_empty() {
        DeleteTopicsResponse::default()
    } else {
        forward(&ctx, request.timeout_ms, &forwarded).await
    };
    response.responses.splice(..0, rejected);
    response
}

/// The controller records the denials in its reply. That reply does not show an attempt to delete a topic that is missing
/// or hidden from the client.
fn audit_hidden_denials(ctx: &impl AdminContext, topics: &[RequestedTopic]) {
    if !ctx.audit().0.is_enabled() || ctx.authorize_cluster_quietly(Operation::Delete) {
        return;
    }
    let image = ctx.image();
    for topic in topics {
        let (name, is_visible) = match (&topic.name, image.topics.get(&TopicId(topic.id))) {
            (Some(name), _) => (
                name,
                image.topic_names.contains_key(name)
                    && ctx.authorize_quietly(Operation::Describe, ResourceType::Topic, name),
            ),
            (None, Some(found)) => (
                &found.name,
                ctx.authorize_for_listing(ResourceType::Topic, &found.name),
            ),
            (None, None) => continue,
        };
        if !is_visible && !ctx.authorize_quietly(Operation::Delete, ResourceType::Topic, name) {
            ctx.audit_denial(Operation::Delete, ResourceType::Topic, name);
        }
    }
}

fn requested_topics(ctx: &impl AdminContext, request: &DeleteTopicsRequest) -> Vec<RequestedTopic> {
    if ctx.version().0 < TOPIC_IDS_MIN_VERSION {
        let named = |name: &String| RequestedTopic {
            name: Some(name.clone()),
            id: Uuid::ZERO,
        };
        return request.topic_names.iter().map(named).collect();
    }
    request
        .topics
        .iter()
        .map(|topic| RequestedTopic {
            name: topic.name.clone(),
            id: topic.topic_id,
        })
        .collect()
}

/// R2.41: rejects entries with neither or both of name and ID, and repeated names or IDs. Only the controller detects
/// that a name and an ID refer to the same topic, because not every client may learn that.
fn validate_topics(requested: Vec<RequestedTopic>) -> (Vec<DeletableTopicResult>, Vec<RequestedTopic>) {
    let mut rejected = Vec::new();
    let mut counts: BTreeMap<RequestedTopic, usize> = BTreeMap::new();
    for entry in requested {
        if entry.name.is_some() != entry.id.is_zero() {
            rejected.push(error_result(
                &entry,
                ErrorCode::INVALID_REQUEST,
                "specify either the topic name or the topic ID, but not both",
            ));
        } else {
            *counts.entry(entry).or_default() += 1;
        }
    }
    let mut forwarded = Vec::new();
    for (entry, count) in &counts {
        if *count > 1 {
            rejected.push(error_result(
                entry,
                ErrorCode::INVALID_REQUEST,
                "the request lists the topic more than once",
            ));
        } else {
            forwarded.push(entry.clone());
        }
    }
    (rejected, forwarded)
}

async fn forward(
    ctx: &impl AdminContext,
    timeout_ms: i32,
    requested: &[RequestedTopic],
) -> DeleteTopicsResponse {
    let reference = |entry: &RequestedTopic| v1::TopicRef {
        topic: Some(match &entry.name {
            Some(name) => v1::topic_ref::Topic::Name(name.clone()),
            None => v1::topic_ref::Topic::Id(entry.id.to_string()),
        }),
    };
    let command = v1::DeleteTopicsRequest {
        strict_quota: ctx.version() >= ApiVersion(5),
        caller: Some(ctx.caller()),
        topics: requested.iter().map(reference).collect(),
        timeout_ms,
    };
    let all = |code: ErrorCode, reason: &str| DeleteTopicsResponse {
        responses: requested
            .iter()
            .map(|entry| error_result(entry, code, reason))
            .collect(),
        ..Default::default()
    };
    let reply = match ctx.forward(command, timeout_ms).await {
        Ok(reply) => reply,
        Err(error) => return all(errors::code_for_forward_error(error), &error.to_string()),
    };
    if let Some(refusal) = &reply.refusal {
        return all(errors::code_for_refusal(refusal), &refusal.message);
    }
    ctx.wait_until_visible(reply.visible_at, timeout_ms).await;
    DeleteTopicsResponse {
        throttle_time_ms: reply.throttle_ms,
        responses: reply.topics.into_iter().map(to_result).collect(),
    }
}

fn to_result(result: v1::DeleteTopicResult) -> DeletableTopicResult {
    let entry = RequestedTopic {
        name: result.name,
        id: result
            .topic_id
            .and_then(|id| id.parse().ok())
            .unwrap_or(Uuid::ZERO),
    };
    match result.refused {
        Some(refusal) => error_result(&entry, errors::code_for_refusal(&refusal), &refusal.message),
        None => DeletableTopicResult {
            name: entry.name,
            topic_id: entry.id,
            ..Default::default()
        },
    }
}

fn error_result(entry: &RequestedTopic, code: ErrorCode, message: &str) -> DeletableTopicResult {
    DeletableTopicResult {
        name: entry.name.clone(),
        topic_id: entry.id,
        error_code: code,
        error_message: errors::error_message(code, message),
    }
}

impl<C: AdminContext> ErrorResponse<C> for DeleteTopicsRequest {
    fn error_response(&self, ctx: &C, code: ErrorCode) -> Option<DeleteTopicsResponse> {
        let responses = requested_topics(ctx, self)
            .iter()
            .map(|entry| error_result(entry, code, "the request failed"))
            .collect();
        Some(DeleteTopicsResponse {
            responses,
            ..Default::default()
        })
    }
}
