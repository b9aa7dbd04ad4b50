//! Describes all groups of a cluster with their offsets. The number of requests grows with the brokers, and only slowly
//! with the groups.

use std::collections::BTreeMap;

use cli_io::error::CliError;
use wire::messages::offset_fetch::OffsetFetchResponse;
use wire::messages::{ConsumerGroupDescribeRequest, DescribeGroupsRequest, ShareGroupDescribeRequest};

use super::client::Client;
use super::fan_out::{BrokerFanOut, merge_lists};
use super::group_offsets::{self, CommittedOffset, MAX_TOPIC_NAME_VERSION};
use super::groups::{self, CLASSIC, CONSUMER, DEAD, GroupDescription, SHARE, STREAMS};
use super::share_groups::{self, InFlightReports, SharePartition};
use super::streams_groups;

/// Keeps each response small.
const GROUPS_PER_REQUEST: usize = 250;

/// A group with its offsets.
#[derive(Debug)]
pub struct GroupSnapshot {
    pub description: GroupDescription,
    pub coordinator: i32,
    /// Empty for a share group.
    pub offsets: Vec<CommittedOffset>,
    /// Empty unless it is a share group.
    pub share_partitions: Vec<SharePartition>,
}

/// Returns the groups of the brokers that respond, and a reason for each broker that does not. Omits groups that were
/// deleted or moved meanwhile.
pub async fn describe(brokers: &mut BrokerFanOut) -> (Vec<GroupSnapshot>, Vec<String>) {
    let results = brokers.call_each(brokers.broker_ids(), describe_on_broker).await;
    let (mut groups, failures) = merge_lists(results);
    let shared = groups.iter().filter(|group| !group.share_partitions.is_empty());
    let shared: Vec<&str> = shared.map(|group| group.description.name()).collect();
    if !shared.is_empty() {
        let mut reports = InFlightReports::query(brokers, &shared).await;
        for group in &mut groups {
            reports.add_to(group.description.name(), &mut group.share_partitions);
        }
    }
    (groups, failures)
}

async fn describe_on_broker(coordinator: i32, client: &mut Client) -> Result<Vec<GroupSnapshot>, CliError> {
    let listed = groups::list_on_broker(coordinator, client).await?;
    let mut found = Vec::new();
    for kind in [CLASSIC, CONSUMER, SHARE, STREAMS] {
        let of_kind = listed.iter().filter(|listing| {
            listing
                .kind
                .as_deref()
                .unwrap_or(CLASSIC)
                .eq_ignore_ascii_case(kind)
        });
        let names: Vec<&str> = of_kind.map(|listing| listing.group.as_str()).collect();
        for names in names.chunks(GROUPS_PER_REQUEST) {
            let (mut offsets, mut shared) = match kind {
                SHARE => (BTreeMap::new(), share_offsets(client, names).await?),
                _ => (committed_offsets(client, names).await?, BTreeMap::new()),
            };
            let described = descriptions(client, kind, names).await?.into_iter();
            let existing = described.filter(|description| {
                description.check(description.name()).is_ok() && description.state() != DEAD
            });
            found.extend(existing.map(|description| GroupSnapshot {
                coordinator,
                offsets: offsets.remove(description.name()).unwrap_or_default(),
                share_partitions: shared.remove(description.name()).unwrap_or_default(),
                description,
            }));
        }
    }
    Ok(found)
}

async fn descriptions(
    client: &mut Client,
    kind: &str,
    names: &[&str],
) -> Result<Vec<GroupDescription>, CliError> {
    let group_ids = names.iter().map(|name| (*name).to_owned()).collect();
    Ok(match kind {
        CONSUMER => {
            let request = ConsumerGroupDescribeRequest {
                group_ids,
                include_rebalance_details: true,
                ..Default::default()
            };
            let groups = client.call(1, &request).await?.1.groups;
            groups.into_iter().map(GroupDescription::Consumer).collect()
        }
        SHARE => {
            let request = ShareGroupDescribeRequest {
                group_ids,
                ..Default::default()
            };
            let groups = client.call(1, &request).await?.1.groups;
            groups.into_iter().map(GroupDescription::Share).collect()
        }
        STREAMS => {
            let groups = client
                .call(1, &streams_groups::describe_request(group_ids))
                .await?
                .1
                .groups;
            groups
                .into_iter()
                .map(Box::new)
                .map(GroupDescription::Streams)
                .collect()
        }
        _ => {
            let request = DescribeGroupsRequest {
                groups: group_ids,
                include_rebalance_details: true,
                ..Default::default()
            };
            let groups = client.call(6, &request).await?.1.groups;
            groups.into_iter().map(GroupDescription::Classic).collect()
        }
    })
}

async fn committed_offsets(
    client: &mut Client,
    names: &[&str],
) -> Result<BTreeMap<String, Vec<CommittedOffset>>, CliError> {
    let mut request = group_offsets::offset_fetch_request("", None);
    let each = names
        .iter()
        .flat_map(|name| group_offsets::offset_fetch_request(name, None).groups);
    request.groups = each.collect();
    let (version, response) = client.call(MAX_TOPIC_NAME_VERSION, &request).await?;
    let parsed = response.groups.into_iter().filter_map(|group| {
        let name = group.group_id.clone();
        let response = OffsetFetchResponse {
            groups: vec![group],
            ..Default::default()
        };
        let offsets = group_offsets::parse_offsets(version, response, &name).ok()?;
        Some((name, offsets))
    });
    Ok(parsed.collect())
}

async fn share_offsets(
    client: &mut Client,
    names: &[&str],
) -> Result<BTreeMap<String, Vec<SharePartition>>, CliError> {
    let (_, response) = client.call(1, &share_groups::describe_request(names)).await?;
    let groups = response.groups.into_iter();
    Ok(groups
        .filter_map(|group| {
            Some((
                group.group_id.clone(),
                share_groups::stored_partitions(group).ok()?,
            ))
        })
        .collect())
}
