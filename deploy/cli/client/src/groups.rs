//! Lists and describes groups of the types `classic`, `consumer`, `share` and `streams`. Each type has its own describe
//! request.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cli_io::address::Address;
use cli_io::error::{CliError, ClientError};
use cli_io::terminal::list::join;
use serde::Serialize;
use wire::messages::consumer_group_describe::{self, TopicPartitions};
use wire::messages::{
    ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, DescribeGroupsRequest,
    DescribeGroupsResponse, ListGroupsRequest, ShareGroupDescribeRequest, ShareGroupDescribeResponse,
    StreamsGroupDescribeResponse, describe_groups, share_group_describe, streams_group_describe,
};
use wire::{ApiVersion, ErrorCode};

use super::Cluster;
use super::client::Client;
use super::coordinator::{self, CoordinatorKey};
use super::errors::{check_error, only_entry};
use super::fan_out::{BrokerFanOut, merge_lists};
use super::streams_groups;

/// Kafka's name for the group type, and the protocol, in which the members compute the assignment.
pub const CLASSIC: &str = "classic";

/// Kafka's name for the group type, and the protocol, in which the coordinator computes the assignment (KIP-848).
pub const CONSUMER: &str = "consumer";

/// Kafka's name for the group type whose members share partitions and acknowledge each record (KIP-932).
pub const SHARE: &str = "share";

/// Kafka's name for the group type in which the coordinator assigns the tasks of Kafka Streams (KIP-1071).
pub const STREAMS: &str = "streams";

/// The state that DescribeGroups before version 6 reports for anything but a classic group.
pub const DEAD: &str = "Dead";

/// The timeout for one broker's list of groups.
pub const LIST_TIMEOUT: Duration = Duration::from_secs(40);

/// A set of partitions, by topic name. No topic has an empty set.
pub type PartitionSet = BTreeMap<String, BTreeSet<i32>>;

/// One group in a broker's list.
#[derive(Debug, Serialize)]
pub struct GroupListing {
    pub group: String,
    /// `None` if the broker is too old to report it.
    pub state: Option<String>,
    /// `None` if the broker is too old to report it.
    #[serde(rename = "type")]
    pub kind: Option<String>,
    pub protocol_type: String,
    pub coordinator: i32,
}

/// A coordinator's description of a group. It may hold an error code.
#[derive(Debug)]
pub enum GroupDescription {
    /// A classic group, or a group that does not exist.
    Classic(describe_groups::DescribedGroup),
    Consumer(consumer_group_describe::DescribedGroup),
    Share(share_group_describe::DescribedGroup),
    Streams(Box<streams_group_describe::DescribedGroup>),
}

impl GroupDescription {
    /// Checks that the coordinator described the group.
    ///
    /// # Errors
    /// The description holds an error code.
    pub fn check(&self, group: &str) -> Result<(), CliError> {
        match self {
            Self::Classic(it) => check_error(it.error_code, it.error_message.as_deref(), group),
            Self::Consumer(it) => check_error(it.error_code, it.error_message.as_deref(), group),
            Self::Share(it) => check_error(it.error_code, it.error_message.as_deref(), group),
            Self::Streams(it) => check_error(it.error_code, it.error_message.as_deref(), group),
        }
    }

    /// Returns the group type.
    pub const fn kind(&self) -> &'static str {
        match self {
            Self::Classic(_) => CLASSIC,
            Self::Consumer(_) => CONSUMER,
            Self::Share(_) => SHARE,
            Self::Streams(_) => STREAMS,
        }
    }

    /// Returns the group state.
    pub fn state(&self) -> &str {
        match self {
            Self::Classic(it) => &it.group_state,
            Self::Consumer(it) => &it.group_state,
            Self::Share(it) => &it.group_state,
            Self::Streams(it) => &it.group_state,
        }
    }

    /// Returns the name of the assignor, which is empty if the group has none.
    pub fn assignor(&self) -> &str {
        match self {
            Self::Classic(it) => &it.protocol_data,
            Self::Consumer(it) => &it.assignor_name,
            Self::Share(it) => &it.assignor_name,
            Self::Streams(it) => it.assignor_name.as_deref().unwrap_or_default(),
        }
    }

    /// Returns the group epoch and the assignment epoch. A classic group has neither.
    pub fn epochs(&self) -> Option<(i32, i32)> {
        match self {
            Self::Classic(_) => None,
            Self::Consumer(it) => Some((it.group_epoch, it.assignment_epoch)),
            Self::Share(it) => Some((it.group_epoch, it.assignment_epoch)),
            Self::Streams(it) => Some((it.group_epoch, it.assignment_epoch)),
        }
    }

    /// Returns the group ID.
    pub fn name(&self) -> &str {
        match self {
            Self::Classic(it) => &it.group_id,
            Self::Consumer(it) => &it.group_id,
            Self::Share(it) => &it.group_id,
            Self::Streams(it) => &it.group_id,
        }
    }

    /// Returns the number of members.
    pub fn member_count(&self) -> usize {
        match self {
            Self::Classic(it) => it.members.len(),
            Self::Consumer(it) => it.members.len(),
            Self::Share(it) => it.members.len(),
            Self::Streams(it) => it.members.len(),
        }
    }
}

/// Returns the groups of all brokers that respond, sorted by name, and a reason for each broker that does not.
pub async fn list(brokers: &mut BrokerFanOut) -> (Vec<GroupListing>, Vec<String>) {
    let results = brokers.call_each(brokers.broker_ids(), list_on_broker).await;
    let (mut groups, failures) = merge_lists(results);
    groups.sort_by(|item, other| item.group.cmp(&other.group));
    (groups, failures)
}

/// Returns the description of a group of any type, and the address of its coordinator.
///
/// # Errors
/// No coordinator responds.
pub async fn describe(cluster: &mut Cluster, group: &str) -> Result<(GroupDescription, Address), CliError> {
    let (classic, address) = describe_classic(cluster, group).await?;
    if classic.error_code != ErrorCode::GROUP_ID_NOT_FOUND && classic.group_state != DEAD {
        return Ok((GroupDescription::Classic(classic), address));
    }
    let may_have_migrated = match if_supported(describe_consumer(cluster, group).await, |described| {
        described.error_code
    })? {
        Some((consumer, address)) if consumer.error_code != ErrorCode::GROUP_ID_NOT_FOUND => {
            return Ok((GroupDescription::Consumer(consumer), address));
        }
        described => described.is_some(),
    };
    if let Some((share, address)) = if_supported(describe_share(cluster, group).await, |described| {
        described.error_code
    })? && share.error_code != ErrorCode::GROUP_ID_NOT_FOUND
    {
        return Ok((GroupDescription::Share(share), address));
    }
    if let Some((streams, address)) = if_supported(describe_streams(cluster, group).await, |described| {
        described.error_code
    })? && streams.error_code != ErrorCode::GROUP_ID_NOT_FOUND
    {
        return Ok((GroupDescription::Streams(Box::new(streams)), address));
    }
    // A consumer group may have become a classic group between the requests.
    let (classic, address) = if may_have_migrated {
        describe_classic(cluster, group).await?
    } else {
        (classic, address)
    };
    Ok((GroupDescription::Classic(classic), address))
}

/// Returns `None` if the cluster lacks the requested type of group.
fn if_supported<T>(
    described: Result<(T, Address), CliError>,
    code: impl Fn(&T) -> ErrorCode,
) -> Result<Option<(T, Address)>, CliError> {
    match described {
        Err(CliError::Client(ClientError::UnsupportedApi { .. })) => Ok(None),
        described => Ok(Some(described?).filter(|(group, _)| code(group) != ErrorCode::UNSUPPORTED_VERSION)),
    }
}

/// Converts the partitions in a ConsumerGroupDescribe response. A topic without a name was deleted, and goes by its ID.
pub fn partition_set(topics: &[TopicPartitions]) -> PartitionSet {
    let mut set = PartitionSet::new();
    for topic in topics.iter().filter(|topic| !topic.partitions.is_empty()) {
        let name = if topic.topic_name.is_empty() {
            topic.topic_id.to_string()
        } else {
            topic.topic_name.clone()
        };
        set.entry(name).or_default().extend(&topic.partitions);
    }
    set
}

/// Formats partitions as the `--topic` option takes them, such as `orders:0,1 refunds:2`, or a dash for none.
pub fn format_partitions(set: &PartitionSet) -> String {
    if set.is_empty() {
        return "-".to_owned();
    }
    let topics = set
        .iter()
        .map(|(name, partitions)| format!("{name}:{}", join(partitions, ",")));
    join(topics, " ")
}

/// Returns the protocol that a member of a consumer group uses. Version 0 of the response does not report it.
pub const fn member_protocol(member: &consumer_group_describe::Member) -> Option<&'static str> {
    match member.member_type {
        0 => Some(CLASSIC),
        1 => Some(CONSUMER),
        _ => None,
    }
}

/// Returns the groups that one broker coordinates.
///
/// # Errors
/// The broker does not respond, or is still loading groups.
pub async fn list_on_broker(broker: i32, client: &mut Client) -> Result<Vec<GroupListing>, CliError> {
    let (version, response) = client.call(5, &ListGroupsRequest::default()).await?;
    check_error(response.error_code, None, "cannot list the groups")?;
    let groups = response.groups.into_iter().map(|group| GroupListing {
        group: group.group_id,
        state: (version.0 >= 4).then_some(group.group_state),
        kind: (version.0 >= 5).then_some(group.group_type),
        protocol_type: group.protocol_type,
        coordinator: broker,
    });
    Ok(groups.collect())
}

async fn describe_classic(
    cluster: &mut Cluster,
    group: &str,
) -> Result<(describe_groups::DescribedGroup, Address), CliError> {
    let request = DescribeGroupsRequest {
        groups: vec![group.to_owned()],
        include_rebalance_details: true,
        ..Default::default()
    };
    let code = |_: ApiVersion, response: &DescribeGroupsResponse| {
        let described = response.groups.first();
        described.map_or(ErrorCode::NONE, |group| group.error_code)
    };
    let reply = coordinator::call(cluster, CoordinatorKey::Group(group), 6, &request, code).await?;
    Ok((only_entry(reply.response.groups, group)?, reply.coordinator))
}

async fn describe_consumer(
    cluster: &mut Cluster,
    group: &str,
) -> Result<(consumer_group_describe::DescribedGroup, Address), CliError> {
    let request = ConsumerGroupDescribeRequest {
        group_ids: vec![group.to_owned()],
        include_rebalance_details: true,
        ..Default::default()
    };
    let code = |_: ApiVersion, response: &ConsumerGroupDescribeResponse| {
        let described = response.groups.first();
        described.map_or(ErrorCode::NONE, |group| group.error_code)
    };
    let reply = coordinator::call(cluster, CoordinatorKey::Group(group), 1, &request, code).await?;
    Ok((only_entry(reply.response.groups, group)?, reply.coordinator))
}

async fn describe_share(
    cluster: &mut Cluster,
    group: &str,
) -> Result<(share_group_describe::DescribedGroup, Address), CliError> {
    let request = ShareGroupDescribeRequest {
        group_ids: vec![group.to_owned()],
        ..Default::default()
    };
    let code = |_: ApiVersion, response: &ShareGroupDescribeResponse| {
        response
            .groups
            .first()
            .map_or(ErrorCode::NONE, |group| group.error_code)
    };
    let reply = coordinator::call(cluster, CoordinatorKey::Group(group), 1, &request, code).await?;
    Ok((only_entry(reply.response.groups, group)?, reply.coordinator))
}

async fn describe_streams(
    cluster: &mut Cluster,
    group: &str,
) -> Result<(streams_group_describe::DescribedGroup, Address), CliError> {
    let request = streams_groups::describe_request(vec![group.to_owned()]);
    let code = |_: ApiVersion, response: &StreamsGroupDescribeResponse| {
        response
            .groups
            .first()
            .map_or(ErrorCode::NONE, |group| group.error_code)
    };
    let reply = coordinator::call(cluster, CoordinatorKey::Group(group), 1, &request, code).await?;
    Ok((only_entry(reply.response.groups, group)?, reply.coordinator))
}
