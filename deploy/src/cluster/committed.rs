//! What a group has committed, and how it commits.

use std::collections::BTreeMap;

use wire::messages::OffsetFetchRequest;
use wire::messages::offset_commit::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use wire::messages::offset_fetch::{
    OffsetFetchRequestGroup, OffsetFetchRequestTopic, OffsetFetchRequestTopics, OffsetFetchResponse,
};
use wire::{ApiVersion, ErrorCode};

use super::coordinator::Key;
use super::refusal::refuse;
use super::{Cluster, coordinator};
use crate::outcome::Failure;

/// A committed offset.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Committed {
    /// Its topic.
    pub topic: String,
    /// Its partition.
    pub partition: i32,
    /// The offset of the next record that the group reads.
    pub offset: i64,
}

/// The newest version of OffsetFetch and OffsetCommit that names topics.
pub const BY_NAME: i16 = 9;

/// The offsets that a group committed; partitions without one are left out.
///
/// # Errors
/// When the coordinator cannot be asked or refuses.
pub async fn offsets(cluster: &mut Cluster, group: &str) -> Result<Vec<Committed>, Failure> {
    let asked = coordinator::ask(cluster, Key::Group(group), BY_NAME, &question(group, None), code).await?;
    told(asked.version, asked.answer, group)
}

/// A topic's part of a commit.
pub fn to_commit(topic: &str, offsets: impl IntoIterator<Item = (i32, i64)>) -> OffsetCommitRequestTopic {
    let partition = |(partition_index, committed_offset)| OffsetCommitRequestPartition {
        partition_index,
        committed_offset,
        committed_metadata: Some(String::new()),
        ..Default::default()
    };
    OffsetCommitRequestTopic {
        name: topic.to_owned(),
        partitions: offsets.into_iter().map(partition).collect(),
        ..Default::default()
    }
}

/// For these partitions, or for all.
pub fn question(group: &str, wanted: Option<&BTreeMap<String, Vec<i32>>>) -> OffsetFetchRequest {
    let old = |(name, partitions): (&String, &Vec<i32>)| OffsetFetchRequestTopic {
        name: name.clone(),
        partition_indexes: partitions.clone(),
    };
    let new = |(name, partitions): (&String, &Vec<i32>)| OffsetFetchRequestTopics {
        name: name.clone(),
        partition_indexes: partitions.clone(),
        ..Default::default()
    };
    OffsetFetchRequest {
        group_id: group.to_owned(),
        topics: wanted.map(|wanted| wanted.iter().map(old).collect()),
        groups: vec![OffsetFetchRequestGroup {
            group_id: group.to_owned(),
            topics: wanted.map(|wanted| wanted.iter().map(new).collect()),
            ..Default::default()
        }],
        require_stable: false,
    }
}

/// What an answer says of the whole group.
pub fn code(version: ApiVersion, answer: &OffsetFetchResponse) -> ErrorCode {
    match answer.groups.first() {
        Some(group) if 8 <= version.0 => group.error_code,
        _ => answer.error_code,
    }
}

/// The offsets in an answer.
///
/// # Errors
/// When it is a refusal.
pub fn told(
    version: ApiVersion,
    answer: OffsetFetchResponse,
    group: &str,
) -> Result<Vec<Committed>, Failure> {
    let what = format!("offsets of {group}");
    let mut answered: Vec<(&str, i32, i64, ErrorCode)> = Vec::new();
    if version.0 < 8 {
        refuse(answer.error_code, None, &what)?;
        answered.extend(answer.topics.iter().flat_map(|topic| {
            let each = topic.partitions.iter();
            each.map(|one| {
                (
                    &*topic.name,
                    one.partition_index,
                    one.committed_offset,
                    one.error_code,
                )
            })
        }));
    }
    for group in &answer.groups {
        refuse(group.error_code, None, &what)?;
        answered.extend(group.topics.iter().flat_map(|topic| {
            let each = topic.partitions.iter();
            each.map(|one| {
                (
                    &*topic.name,
                    one.partition_index,
                    one.committed_offset,
                    one.error_code,
                )
            })
        }));
    }
    let mut found = Vec::new();
    for (topic, partition, offset, code) in answered {
        refuse(code, None, &format!("offsets of {group} in {topic}-{partition}"))?;
        if 0 <= offset {
            found.push(Committed {
                topic: topic.to_owned(),
                partition,
                offset,
            });
        }
    }
    found.sort_by(|one, other| (&one.topic, one.partition).cmp(&(&other.topic, other.partition)));
    Ok(found)
}
