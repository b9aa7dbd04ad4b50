//! OffsetDelete (G-53): partitions that do not exist are refused here, the rest is the coordinator's.
//!
//! Must not: tell of a topic that the client may not read whether it exists.

use std::collections::HashMap;

use broker_core::group::{Refusal, Reply, Request, TopicName};
use metadata::access::{Operation, ResourceType};
use wire::ErrorCode;
use wire::messages::offset_delete::{
    OffsetDeleteRequest, OffsetDeleteRequestTopic, OffsetDeleteResponse, OffsetDeleteResponsePartition,
    OffsetDeleteResponseTopic as Topic,
};

use super::group;
use crate::errors;
use crate::handlers::call::{Call, Refusable};
use crate::handlers::partitions;

/// Answers the request.
pub async fn answer(call: Call, request: OffsetDeleteRequest) -> OffsetDeleteResponse {
    match delete(&call, &request).await {
        Ok(topics) => OffsetDeleteResponse {
            topics,
            ..Default::default()
        },
        Err(code) => refused(code),
    }
}

async fn delete(call: &Call, request: &OffsetDeleteRequest) -> Result<Vec<Topic>, ErrorCode> {
    let name = request.group_id.as_str();
    if !group::may(call, Operation::Delete, name) {
        return Err(ErrorCode::GROUP_AUTHORIZATION_FAILED);
    }
    if name.is_empty() {
        return Err(errors::of_group(Refusal::InvalidGroupId));
    }
    let (mut known, mut unknown): (Vec<_>, Vec<_>) =
        request.topics.iter().map(|topic| checked(call, topic)).unzip();
    known.retain(|topic| !topic.partitions.is_empty());
    unknown.retain(|topic| !topic.partitions.is_empty());
    let places = known.iter().flat_map(|topic| {
        let name = TopicName::from(topic.name.as_str());
        topic
            .partitions
            .iter()
            .map(move |one| (name.clone(), one.partition_index))
    });
    let asked = Request::DeleteOffsets(name.into(), places.collect());
    let Reply::DeleteOffsets(results) = group::ask(call, name, asked).await? else {
        return Err(group::mismatch());
    };
    for (one, result) in known
        .iter_mut()
        .flat_map(|topic| &mut topic.partitions)
        .zip(results.map_err(errors::of_group)?)
    {
        one.error_code = group::code(result);
    }
    // As in Kafka, a topic that is named twice is answered twice, unless something is refused here.
    Ok(if unknown.is_empty() {
        known
    } else {
        merged(unknown.into_iter().chain(known))
    })
}

/// The partitions of a topic that go to the coordinator, and those that are refused.
fn checked(call: &Call, topic: &OffsetDeleteRequestTopic) -> (Topic, Topic) {
    let is_open = call.may(Operation::Read, ResourceType::Topic, &topic.name);
    let held = call.image.topic_by_name(&topic.name);
    let all = topic.partitions.iter().map(|one| OffsetDeleteResponsePartition {
        partition_index: one.partition_index,
        error_code: match held.and_then(|held| partitions::numbered(held, one.partition_index)) {
            _ if !is_open => ErrorCode::TOPIC_AUTHORIZATION_FAILED,
            None => ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
            Some(_) => ErrorCode::NONE,
        },
    });
    let (unknown, known) = all.partition(|one| one.error_code.is_error());
    let with = |partitions| Topic {
        name: topic.name.clone(),
        partitions,
    };
    (with(known), with(unknown))
}

fn merged(parts: impl Iterator<Item = Topic>) -> Vec<Topic> {
    let (mut topics, mut places) = (Vec::<Topic>::new(), HashMap::new());
    for part in parts {
        let place = *places.entry(part.name.clone()).or_insert(topics.len());
        match topics.get_mut(place) {
            Some(topic) => topic.partitions.extend(part.partitions),
            None => topics.push(part),
        }
    }
    topics
}

fn refused(error_code: ErrorCode) -> OffsetDeleteResponse {
    OffsetDeleteResponse {
        error_code,
        ..Default::default()
    }
}

impl Refusable for OffsetDeleteRequest {
    fn refused(&self, _: &Call, code: ErrorCode) -> Option<OffsetDeleteResponse> {
        Some(refused(code))
    }
}
