//! What the handlers of groups share: the way to a group's coordinator, and the client's names.
//!
//! Must not: differ by API; what does is in the handler.

use std::collections::BTreeMap;

use broker_core::coordinator::{self, CoordinatorType};
use broker_core::group::{ClientInfo, Refusal, Reply, Request};
use bytes::Bytes;
use ids::Uuid;
use metadata::access::{Operation, ResourceType};
use metadata::image::Topic;
use wire::ErrorCode;

use crate::errors;
use crate::handlers::call::Call;

/// Whether the client may do something to a group.
pub fn may(call: &Call, operation: Operation, group: &str) -> bool {
    call.may(operation, ResourceType::Group, group)
}

/// Asks the coordinator of a group.
///
/// # Errors
/// The code for a coordinator that is elsewhere, or does not serve yet.
pub async fn ask(call: &Call, group: &str, request: Request) -> Result<Reply, ErrorCode> {
    let place =
        coordinator::local_coordinator_partition(&call.image, call.node.id, CoordinatorType::Groups, group);
    match call
        .node
        .coordinators
        .ask(place, coordinator::Request::Group(request))
        .await
    {
        Ok(coordinator::Reply::Group(reply)) => Ok(reply),
        Ok(coordinator::Reply::Transaction(_)) => Err(mismatch()),
        Err(why) => Err(errors::of_unanswered(why)),
    }
}

/// The code of a result.
pub fn code<T>(result: Result<T, Refusal>) -> ErrorCode {
    result.map_or_else(errors::of_group, |_| ErrorCode::NONE)
}

/// A coordinator answered something else than it was asked: a defect of ours.
pub fn mismatch() -> ErrorCode {
    errors::CRASHED
}

/// Who asks, as a group remembers it; Kafka writes addresses with a slash in front.
pub fn client(call: &Call) -> ClientInfo {
    ClientInfo {
        id: call.client_id.as_deref().unwrap_or_default().to_owned(),
        host: net::format_like_java(call.client_host),
    }
}

/// Bytes that outlive their request: a slice would keep the whole frame in memory.
pub fn kept(bytes: &Bytes) -> Bytes {
    Bytes::copy_from_slice(bytes)
}

/// A topic by its name, or by its id where the version has ids.
pub fn topic<'a>(call: &'a Call, name: &str, id: Uuid, has_ids: bool) -> Option<&'a Topic> {
    let found = if has_ids {
        call.image.topics.get(&ids::TopicId(id))
    } else {
        call.image.topic_by_name(name)
    };
    found.map(AsRef::as_ref)
}

/// Answers for keys that may stand several times in a request, once for each (G-54).
pub fn each_once<'a>(keys: impl IntoIterator<Item = &'a String>) -> Vec<&'a String> {
    let mut seen = BTreeMap::new();
    keys.into_iter()
        .filter(|key| seen.insert(*key, ()).is_none())
        .collect()
}
