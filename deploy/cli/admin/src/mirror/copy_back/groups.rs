//! Reads the committed offsets of this cluster's groups, and commits them at the source.

use std::collections::{BTreeMap, BTreeSet};

use cli_client::coordinator::{self, CoordinatorKey};
use cli_client::errors::check_error;
use cli_client::fan_out::BrokerFanOut;
use cli_client::mirrors::MirrorView;
use cli_client::{Cluster, group_offsets, groups};
use cli_io::error::CliError;
use wire::ErrorCode;
use wire::messages::{OffsetCommitRequest, OffsetCommitResponse};

/// Offsets by group, topic and partition.
pub(super) type GroupOffsets = BTreeMap<String, BTreeMap<String, BTreeMap<i32, i64>>>;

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
        for committed in group_offsets::fetch_offsets(&mut local.cluster, &listing.group).await? {
            if topics.contains(&committed.topic) {
                let offsets = found.entry(listing.group.clone()).or_default();
                offsets
                    .entry(committed.topic)
                    .or_default()
                    .insert(committed.partition, committed.offset);
            }
        }
    }
    Ok(found)
}

/// Commits the offsets of each group, as a tool does.
pub(super) async fn commit(source: &mut Cluster, groups: &GroupOffsets) -> Result<(), CliError> {
    for (group, topics) in groups {
        let topics = topics
            .iter()
            .map(|(topic, offsets)| group_offsets::commit_topic(topic, offsets.clone()));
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
