//! OffsetCommit: partitions that do not exist are refused here (G-42), the rest is the coordinator's (G-43 to G-48).
//!
//! Must not: ask the coordinator when nothing is left.

use std::collections::HashMap;
use std::time::Duration;

use broker_core::group::{CommittedOffset, Generation, OffsetCommit, Refusal, Reply, Request};
use ids::Uuid;
use metadata::access::{Operation, ResourceType};
use wire::ErrorCode;
use wire::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic, OffsetCommitResponse,
    OffsetCommitResponsePartition, OffsetCommitResponseTopic,
};

use super::group;
use crate::errors;
use crate::handlers::call::{Call, Refusable};
use crate::handlers::partitions;

/// First version that names topics by id.
const WITH_IDS: i16 = 10;
/// First version that says that a group is not there.
const KNOWS_MISSING_GROUPS: i16 = 9;

/// Answers the request.
pub async fn answer(call: Call, request: OffsetCommitRequest) -> OffsetCommitResponse {
    let stranger = match KNOWS_MISSING_GROUPS <= call.version.0 {
        true => Refusal::GroupNotFound,
        false => Refusal::IllegalGeneration,
    };
    let commit = |offsets: Vec<CommittedOffset>| {
        ask(
            &call,
            &request.group_id,
            offsets.len(),
            Request::Commit(of(&request, stranger, offsets)),
        )
    };
    answer_with(&call, &request, WITH_IDS <= call.version.0, commit).await
}

/// Answers a request whose offsets, as far as they are not refused here, `commit` has a code each for.
pub(super) async fn answer_with<F: Future<Output = Vec<ErrorCode>>>(
    call: &Call,
    request: &OffsetCommitRequest,
    has_ids: bool,
    commit: impl FnOnce(Vec<CommittedOffset>) -> F,
) -> OffsetCommitResponse {
    if !group::may(call, Operation::Read, &request.group_id) {
        return refused(request, ErrorCode::GROUP_AUTHORIZATION_FAILED);
    }
    let mut answered = Answered::default();
    let mut offsets = Vec::new();
    // Where each offset's result goes: which topic of the request, which partition.
    let mut places: Vec<(usize, i32)> = Vec::new();
    for (place, topic) in request.topics.iter().enumerate() {
        let is_open = may_read(call, topic, has_ids);
        for partition in &topic.partitions {
            let checked = match is_open {
                true => known(call, topic, partition, has_ids),
                false => Err(ErrorCode::TOPIC_AUTHORIZATION_FAILED),
            };
            match checked {
                Ok(offset) => {
                    offsets.push(offset);
                    places.push((place, partition.partition_index));
                }
                Err(code) => answered.push(topic, partition.partition_index, code),
            }
        }
    }
    if !offsets.is_empty() {
        let codes = commit(offsets).await;
        for ((place, index), code) in places.into_iter().zip(codes) {
            answered.push(&request.topics[place], index, code);
        }
    }
    OffsetCommitResponse {
        topics: answered.topics,
        ..Default::default()
    }
}

/// The topics of an answer. Refused partitions come first in each, and topics with any of them first of all (G-42).
#[derive(Default)]
struct Answered<'a> {
    topics: Vec<OffsetCommitResponseTopic>,
    /// A request may name hundreds of thousands: looking each up among those before it would take minutes.
    places: HashMap<(&'a str, Uuid), usize>,
}

impl<'a> Answered<'a> {
    fn push(&mut self, topic: &'a OffsetCommitRequestTopic, partition_index: i32, error_code: ErrorCode) {
        let place = *self
            .places
            .entry((&topic.name, topic.topic_id))
            .or_insert_with(|| {
                self.topics.push(OffsetCommitResponseTopic {
                    name: topic.name.clone(),
                    topic_id: topic.topic_id,
                    partitions: Vec::new(),
                });
                self.topics.len() - 1
            });
        self.topics[place].partitions.push(OffsetCommitResponsePartition {
            partition_index,
            error_code,
        });
    }
}

/// Whether the client may read the topic. Of one that has an id and is not known there is nothing to ask.
fn may_read(call: &Call, topic: &OffsetCommitRequestTopic, has_ids: bool) -> bool {
    let name = match group::topic(call, &topic.name, topic.topic_id, has_ids) {
        Some(known) => &known.name,
        None if has_ids => return true,
        None => &topic.name,
    };
    call.may(Operation::Read, ResourceType::Topic, name)
}

fn known(
    call: &Call,
    topic: &OffsetCommitRequestTopic,
    partition: &OffsetCommitRequestPartition,
    has_ids: bool,
) -> Result<CommittedOffset, ErrorCode> {
    let unknown = if has_ids {
        ErrorCode::UNKNOWN_TOPIC_ID
    } else {
        ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
    };
    let known = group::topic(call, &topic.name, topic.topic_id, has_ids).ok_or(unknown)?;
    partitions::numbered(known, partition.partition_index).ok_or(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)?;
    Ok(CommittedOffset {
        topic: known.name.as_str().into(),
        topic_id: Some(known.id),
        partition: partition.partition_index,
        offset: partition.committed_offset,
        leader_epoch: Some(partition.committed_leader_epoch).filter(|epoch| 0 <= *epoch),
        metadata: partition.committed_metadata.clone().unwrap_or_default(),
    })
}

/// The request as the coordinator takes it.
pub(super) fn of(
    request: &OffsetCommitRequest,
    stranger: Refusal,
    offsets: Vec<CommittedOffset>,
) -> OffsetCommit {
    OffsetCommit {
        group: request.group_id.as_str().into(),
        member: request.member_id.as_str().into(),
        instance: request.group_instance_id.as_deref().map(Into::into),
        generation: Generation(request.generation_id_or_member_epoch),
        unknown_group_error: stranger,
        retention: u64::try_from(request.retention_time_ms)
            .ok()
            .map(Duration::from_millis),
        offsets,
    }
}

/// One code for each of so many offsets.
pub(super) async fn ask(call: &Call, group: &str, count: usize, request: Request) -> Vec<ErrorCode> {
    let all = |code: ErrorCode| vec![code; count];
    match group::ask(call, group, request).await {
        Ok(Reply::Commit(Ok(results))) => results.into_iter().map(group::code).collect(),
        Ok(Reply::Commit(Err(why))) => all(errors::of_group(why)),
        Ok(_) => all(group::mismatch()),
        Err(code) => all(code),
    }
}

/// Every partition with this code.
pub(super) fn refused(request: &OffsetCommitRequest, code: ErrorCode) -> OffsetCommitResponse {
    let mut answered = Answered::default();
    for topic in &request.topics {
        for partition in &topic.partitions {
            answered.push(topic, partition.partition_index, code);
        }
    }
    OffsetCommitResponse {
        topics: answered.topics,
        ..Default::default()
    }
}

impl Refusable for OffsetCommitRequest {
    fn refused(&self, _: &Call, code: ErrorCode) -> Option<OffsetCommitResponse> {
        Some(refused(self, code))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn partitions_of_a_topic_stand_together_however_many_topics_there_are() {
        let topic = |n: usize| OffsetCommitRequestTopic {
            name: format!("t{n}"),
            ..Default::default()
        };
        // Looked up one by one they would take minutes.
        let topics: Vec<_> = (0..100_000).chain(0..100_000).map(topic).collect();

        let mut answered = Answered::default();
        for (place, topic) in topics.iter().enumerate() {
            answered.push(topic, i32::from(100_000 <= place), ErrorCode::NONE);
        }

        assert_eq!(answered.topics.len(), 100_000);
        assert!(answered.topics.iter().all(|topic| topic.partitions.len() == 2));
    }
}
