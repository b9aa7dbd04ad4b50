//! Fetches and commits a group's offsets.

use std::collections::BTreeMap;

use cli_io::error::CliError;
use wire::messages::OffsetFetchRequest;
use wire::messages::offset_commit::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use wire::messages::offset_fetch::{
    OffsetFetchRequestGroup, OffsetFetchRequestTopic, OffsetFetchRequestTopics, OffsetFetchResponse,
};
use wire::{ApiVersion, ErrorCode};

use super::coordinator::CoordinatorKey;
use super::errors::check_error;
use super::{Cluster, coordinator};

/// A committed offset.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CommittedOffset {
    pub topic: String,
    pub partition: i32,
    /// The offset of the next record that the group reads.
    pub offset: i64,
}

/// The newest version of OffsetFetch and OffsetCommit that identifies topics by name.
pub const MAX_TOPIC_NAME_VERSION: i16 = 9;

/// Returns a group's committed offsets. Partitions without one are omitted.
///
/// # Errors
/// The coordinator is unreachable or returns an error.
pub async fn fetch_offsets(cluster: &mut Cluster, group: &str) -> Result<Vec<CommittedOffset>, CliError> {
    let reply = coordinator::call(
        cluster,
        CoordinatorKey::Group(group),
        MAX_TOPIC_NAME_VERSION,
        &offset_fetch_request(group, None),
        group_error_code,
    )
    .await?;
    parse_offsets(reply.version, reply.response, group)
}

/// Builds one topic's part of an OffsetCommit request.
pub fn commit_topic(topic: &str, offsets: impl IntoIterator<Item = (i32, i64)>) -> OffsetCommitRequestTopic {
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

/// Builds an OffsetFetch request for the given partitions, or for all.
pub fn offset_fetch_request(
    group: &str,
    requested: Option<&BTreeMap<String, Vec<i32>>>,
) -> OffsetFetchRequest {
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
        topics: requested.map(|requested| requested.iter().map(old).collect()),
        groups: vec![OffsetFetchRequestGroup {
            group_id: group.to_owned(),
            topics: requested.map(|requested| requested.iter().map(new).collect()),
            ..Default::default()
        }],
        require_stable: false,
    }
}

/// Returns the group-level error code of a response.
pub fn group_error_code(version: ApiVersion, response: &OffsetFetchResponse) -> ErrorCode {
    match response.groups.first() {
        Some(group) if version.0 >= 8 => group.error_code,
        _ => response.error_code,
    }
}

/// Extracts the offsets from a response.
///
/// # Errors
/// The response has an error code.
pub fn parse_offsets(
    version: ApiVersion,
    response: OffsetFetchResponse,
    group: &str,
) -> Result<Vec<CommittedOffset>, CliError> {
    let what = format!("offsets of {group}");
    let mut entries = Vec::new();
    if version.0 < 8 {
        check_error(response.error_code, None, &what)?;
        for topic in &response.topics {
            for item in &topic.partitions {
                let name = topic.name.as_str();
                entries.push((name, item.partition_index, item.committed_offset, item.error_code));
            }
        }
    }
    for group in &response.groups {
        check_error(group.error_code, None, &what)?;
        for topic in &group.topics {
            for item in &topic.partitions {
                let name = topic.name.as_str();
                entries.push((name, item.partition_index, item.committed_offset, item.error_code));
            }
        }
    }
    let mut found = Vec::new();
    for (topic, partition, offset, code) in entries {
        check_error(code, None, &format!("offsets of {group} in {topic}-{partition}"))?;
        if offset >= 0 {
            found.push(CommittedOffset {
                topic: topic.to_owned(),
                partition,
                offset,
            });
        }
    }
    found.sort_by(|item, other| (&item.topic, item.partition).cmp(&(&other.topic, other.partition)));
    Ok(found)
}
