//! Helpers for the group handlers: calling the coordinator and identifying the client.
//!
//! This module must not differ by API. API-specific logic belongs in the handler.

use std::collections::BTreeSet;
use std::time::Duration;

use broker_requests::context::RequestContext;
use bytes::Bytes;
use coordinator_core::error_codes::code_for_coordinator;
use coordinator_core::{CoordinatorRequest, CoordinatorType};
use groups_core::error_codes::code_for_group;
use groups_core::{ClientInfo, Refusal};
use ids::Uuid;
use metadata::image::Topic;
use metadata::security::{Operation, ResourceType};
use server::Authorize as _;
use wire::ErrorCode;

use super::api_error::ApiError;

/// Returns true if the client may perform `operation` on the group.
pub fn authorize(ctx: &RequestContext, operation: Operation, group: &str) -> bool {
    ctx.authorize(operation, ResourceType::Group, group)
}

/// Checks that the client may perform `operation` on the group.
pub fn check_access(ctx: &RequestContext, operation: Operation, group: &str) -> Result<(), ApiError> {
    if !authorize(ctx, operation, group) {
        return Err(ErrorCode::GROUP_AUTHORIZATION_FAILED.into());
    }
    Ok(())
}

/// Checks that the client may describe every topic that the description of a group names.
pub fn check_described_topics(
    ctx: &RequestContext,
    names: impl IntoIterator<Item = impl AsRef<str>>,
) -> Result<(), ApiError> {
    for name in names {
        if !ctx.authorize(Operation::Describe, ResourceType::Topic, name.as_ref()) {
            let message = "the group has topics that the client is not authorized to describe";
            return Err(ApiError::new(ErrorCode::TOPIC_AUTHORIZATION_FAILED, message));
        }
    }
    Ok(())
}

/// Sends a request to the group's coordinator on this broker.
///
/// # Errors
/// The error code if this broker is not the coordinator or is still loading.
pub async fn call_coordinator<R: CoordinatorRequest>(
    ctx: &RequestContext,
    group: &str,
    request: R,
) -> Result<R::Reply, ErrorCode> {
    let partition = coordinator_core::local_coordinator_partition(
        &ctx.image,
        ctx.node.id,
        CoordinatorType::Groups,
        group,
    );
    let reply = ctx.node.coordinators.call(partition, request).await;
    reply.map_err(code_for_coordinator)
}

/// Converts a result to an error code.
pub fn result_code<T>(result: Result<T, Refusal>) -> ErrorCode {
    result.map_or_else(code_for_group, |_| ErrorCode::NONE)
}

/// Returns the client ID and host that a group stores. Like Kafka, it prefixes the address with a slash.
pub fn client_info(ctx: &RequestContext) -> ClientInfo {
    ClientInfo {
        id: ctx.client_id.as_deref().unwrap_or_default().to_owned(),
        host: net::format_like_java(ctx.client_host),
    }
}

/// Converts a duration for a response field in which -1 means that there is none.
pub fn optional_millis(duration: Option<Duration>) -> i64 {
    duration.map_or(-1, |duration| {
        i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
    })
}

/// Copies bytes that outlive their request, because a slice would keep the whole frame in memory.
pub fn copy_bytes(bytes: &Bytes) -> Bytes {
    Bytes::copy_from_slice(bytes)
}

/// Looks up a topic by ID if `has_ids` is true, otherwise by name.
pub fn resolve_topic<'a>(ctx: &'a RequestContext, name: &str, id: Uuid, has_ids: bool) -> Option<&'a Topic> {
    let found = if has_ids {
        ctx.image.topics.get(&ids::TopicId(id))
    } else {
        ctx.image.topic_by_name(name)
    };
    found.map(AsRef::as_ref)
}

/// Removes repeated keys, so that each gets one result (G-54).
pub fn dedup<'a>(keys: impl IntoIterator<Item = &'a String>) -> Vec<&'a String> {
    let mut seen = BTreeSet::new();
    keys.into_iter().filter(|key| seen.insert(*key)).collect()
}

/// Converts an interval or a timeout to the milliseconds of a response, saturating.
pub fn millis(duration: Duration) -> i32 {
    i32::try_from(duration.as_millis()).unwrap_or(i32::MAX)
}
