//! What the handlers of groups share: the way to a group's coordinator, and the client's names.
//!
//! Must not: differ by API; what does is in the handler.

use std::collections::BTreeMap;

use broker_core::coordinator::{self, CoordinatorType};
use broker_core::group::{ClientInfo, Refusal, Reply, Request};
use bytes::Bytes;
use ids::Uuid;
use metadata::image::Topic;
use metadata::security::{Operation, ResourceType};
use wire::ErrorCode;

use crate::errors;
use crate::handlers::context::RequestContext;

/// Whether the client may do something to a group.
pub fn authorize(ctx: &RequestContext, operation: Operation, group: &str) -> bool {
    ctx.authorize(operation, ResourceType::Group, group)
}

/// Asks the coordinator of a group.
///
/// # Errors
/// The code for a coordinator that is elsewhere, or does not serve yet.
pub async fn call_coordinator(
    ctx: &RequestContext,
    group: &str,
    request: Request,
) -> Result<Reply, ErrorCode> {
    let partition =
        coordinator::local_coordinator_partition(&ctx.image, ctx.node.id, CoordinatorType::Groups, group);
    match ctx
        .node
        .coordinators
        .call(partition, coordinator::Request::Group(request))
        .await
    {
        Ok(coordinator::Reply::Group(reply)) => Ok(reply),
        Ok(coordinator::Reply::Transaction(_)) => Err(unexpected_reply()),
        Err(reason) => Err(errors::code_for_coordinator(reason)),
    }
}

/// The code of a result.
pub fn result_code<T>(result: Result<T, Refusal>) -> ErrorCode {
    result.map_or_else(errors::code_for_group, |_| ErrorCode::NONE)
}

/// A coordinator answered something else than it was asked: a defect of ours.
pub fn unexpected_reply() -> ErrorCode {
    errors::HANDLER_PANICKED
}

/// Who asks, as a group remembers it; Kafka writes addresses with a slash in front.
pub fn client_info(ctx: &RequestContext) -> ClientInfo {
    ClientInfo {
        id: ctx.client_id.as_deref().unwrap_or_default().to_owned(),
        host: net::format_like_java(ctx.client_host),
    }
}

/// Bytes that outlive their request: a slice would keep the whole frame in memory.
pub fn copy_bytes(bytes: &Bytes) -> Bytes {
    Bytes::copy_from_slice(bytes)
}

/// A topic by its name, or by its id where the version has ids.
pub fn resolve_topic<'a>(ctx: &'a RequestContext, name: &str, id: Uuid, has_ids: bool) -> Option<&'a Topic> {
    let found = if has_ids {
        ctx.image.topics.get(&ids::TopicId(id))
    } else {
        ctx.image.topic_by_name(name)
    };
    found.map(AsRef::as_ref)
}

/// Answers for keys that may stand several times in a request, once for each (G-54).
pub fn dedup<'a>(keys: impl IntoIterator<Item = &'a String>) -> Vec<&'a String> {
    let mut seen = BTreeMap::new();
    keys.into_iter()
        .filter(|key| seen.insert(*key, ()).is_none())
        .collect()
}
