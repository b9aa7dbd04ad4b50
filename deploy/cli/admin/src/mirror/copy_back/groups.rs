//! Reads the committed offsets of this cluster's groups, and commits them at the source.

use std::collections::{BTreeMap, BTreeSet};

use cli_client::coordinator::{self, CoordinatorKey};
use cli_client::errors::check_error;
use cli_client::fan_out::BrokerFanOut;
use cli_client::group_offsets::CommittedOffset;
use cli_client::mirrors::MirrorView;
use cli_client::{Cluster, group_offsets, groups};
use cli_io::error::CliError;
use serde::Serialize;
use wire::ErrorCode;
use wire::messages::{OffsetCommitRequest, OffsetCommitResponse};

use super::partition::PartitionCopy;

/// The committed offsets of each group.
pub(super) type GroupOffsets = BTreeMap<String, Vec<CommittedOffset>>;

/// The change of one committed offset at the source.
#[derive(Serialize)]
pub(super) struct OffsetChange {
    pub group: String,
    pub topic: String,
    pub partition: i32,
    pub before: Option<i64>,
    pub after: i64,
}

/// Returns the offsets of the selected groups in the mirror's topics.
pub(super) async fn fetch(local: &mut BrokerFanOut, view: &MirrorView) -> Result<GroupOffsets, CliError> {
    let selection = view.mirror.settings.selection().map_err(CliError::Failed)?;
    let topics: BTreeSet<&String> = view.partitions.iter().map(|partition| &partition.topic).collect();
    let (listed, failures) = groups::list(local).await;
    if let Some(reason) = failures.first() {
        return Err(CliError::Failed(format!("cannot list the groups: {reason}")));
    }
    let mut found = GroupOffsets::new();
    for listing in listed {
        if !selection.has_group(&listing.group)
            || !mirror::GROUP_PROTOCOLS.contains(&listing.protocol_type.as_str())
        {
            continue;
        }
        let mut offsets = group_offsets::fetch_offsets(&mut local.cluster, &listing.group).await?;
        offsets.retain(|committed| topics.contains(&committed.topic));
        if !offsets.is_empty() {
            found.insert(listing.group, offsets);
        }
    }
    Ok(found)
}

/// Returns the changes, sorted by group. No group goes back, because it may have read on at the source.
pub(super) async fn plan(
    source: &mut Cluster,
    groups: &GroupOffsets,
    copies: &[PartitionCopy],
) -> Result<Vec<OffsetChange>, CliError> {
    let copies: BTreeMap<_, _> = copies
        .iter()
        .map(|copy| ((&copy.topic, copy.partition), copy))
        .collect();
    let mut changes = Vec::new();
    for (group, ours) in groups {
        let theirs = group_offsets::fetch_offsets(source, group).await?;
        let theirs: BTreeMap<_, _> = theirs
            .iter()
            .map(|committed| ((&committed.topic, committed.partition), committed.offset))
            .collect();
        for committed in ours {
            let key = (&committed.topic, committed.partition);
            let Some(copy) = copies.get(&key) else { continue };
            let before = theirs.get(&key).copied();
            let after = copy.source_offset(committed.offset);
            if before < Some(after) {
                changes.push(OffsetChange {
                    group: group.clone(),
                    topic: committed.topic.clone(),
                    partition: committed.partition,
                    before,
                    after,
                });
            }
        }
    }
    Ok(changes)
}

/// Commits the offsets of each group, as a tool does.
pub(super) async fn commit(source: &mut Cluster, changes: &[OffsetChange]) -> Result<(), CliError> {
    for of_group in changes.chunk_by(|one, next| one.group == next.group) {
        let group = &of_group[0].group;
        let topics = of_group
            .chunk_by(|one, next| one.topic == next.topic)
            .map(|of_topic| {
                let offsets = of_topic.iter().map(|change| (change.partition, change.after));
                group_offsets::commit_topic(&of_topic[0].topic, offsets)
            });
        let request = OffsetCommitRequest {
            group_id: group.clone(),
            generation_id_or_member_epoch: -1,
            topics: topics.collect(),
            ..Default::default()
        };
        let key = CoordinatorKey::Group(group);
        let version = group_offsets::MAX_TOPIC_NAME_VERSION;
        let reply = coordinator::call(source, key, version, &request, |_, response| {
            first_error(response)
        })
        .await?;
        let code = first_error(&reply.response);
        let hint = (code == ErrorCode::UNKNOWN_MEMBER_ID)
            .then_some("it has members; stop them, and run the command again");
        check_error(code, hint, &format!("group {group}"))?;
    }
    Ok(())
}

fn first_error(response: &OffsetCommitResponse) -> ErrorCode {
    let partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
    let mut codes = partitions.map(|partition| partition.error_code);
    codes.find(|code| code.is_error()).unwrap_or(ErrorCode::NONE)
}
