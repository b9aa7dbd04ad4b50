//! The offsets and the in-flight records of share groups.

use std::collections::BTreeMap;
use std::time::Duration;

use cli_io::error::CliError;
use serde::Serialize;
use wire::ErrorCode;
use wire::messages::alter_share_group_offsets::AlterShareGroupOffsetsRequestTopic;
use wire::messages::delete_share_group_offsets::DeleteShareGroupOffsetsRequestTopic;
use wire::messages::describe_share_group_offsets::{
    DescribeShareGroupOffsetsRequestGroup, DescribeShareGroupOffsetsResponseGroup,
    DescribeShareGroupOffsetsResponsePartition as ResponsePartition,
};
use wire::messages::{
    AlterShareGroupOffsetsRequest, DeleteShareGroupOffsetsRequest, DescribeShareGroupOffsetsRequest,
    DescribeShareGroupOffsetsResponse,
};

use super::Cluster;
use super::client::Client;
use super::coordinator::{self, CoordinatorKey};
use super::errors::{check_error, check_write_error, collect_errors};
use super::fan_out::BrokerFanOut;

/// The time for a partition leader to report its in-flight records.
const LEADER_TIMEOUT: Duration = Duration::from_secs(3);

/// A partition that a share group reads.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct SharePartition {
    pub topic: String,
    pub partition: i32,
    /// `None` until a member has fetched from the partition.
    pub start_offset: Option<i64>,
    /// The records that are neither acknowledged nor archived. `None` if the leader does not respond.
    pub lag: Option<i64>,
    /// `None` unless a member is fetching from a Millrace broker.
    pub in_flight: Option<InFlight>,
}

/// The records from the start offset to the last one that was delivered, by state.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct InFlight {
    pub end_offset: i64,
    pub available: i64,
    pub acquired: i64,
    pub archiving: i64,
    /// Acknowledged or archived, behind a record that is not.
    pub complete: i64,
    /// True if no new record is delivered until the start offset moves.
    pub is_window_full: bool,
    /// Counted from when the leader loaded the share partition.
    pub redelivered: i64,
    /// Counted from when the leader loaded the share partition.
    pub archived: i64,
    pub oldest: Option<OldestRecord>,
}

/// The record that holds the start offset back.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct OldestRecord {
    pub offset: i64,
    pub delivery_count: i16,
    #[serde(flatten)]
    pub state: RecordState,
}

/// The state of a record that is not complete.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "state", rename_all = "snake_case")]
pub enum RecordState {
    Available,
    Acquired { member: String, lock_left_ms: i64 },
    Archiving,
}

/// Returns the stored offsets of a group, in order.
///
/// # Errors
/// The coordinator is unreachable or returns an error.
pub async fn offsets(cluster: &mut Cluster, group: &str) -> Result<Vec<SharePartition>, CliError> {
    let code = |_, response: &DescribeShareGroupOffsetsResponse| {
        response
            .groups
            .first()
            .map_or(ErrorCode::NONE, |described| described.error_code)
    };
    let reply = coordinator::call(
        cluster,
        CoordinatorKey::Group(group),
        1,
        &describe_request(&[group]),
        code,
    )
    .await?;
    let mut partitions = Vec::new();
    for described in reply.response.groups {
        partitions.extend(stored_partitions(described)?);
    }
    Ok(partitions)
}

/// Converts a coordinator's description of one group's offsets, in order.
///
/// # Errors
/// The description holds an error code.
pub fn stored_partitions(
    described: DescribeShareGroupOffsetsResponseGroup,
) -> Result<Vec<SharePartition>, CliError> {
    check_error(
        described.error_code,
        described.error_message.as_deref(),
        &described.group_id,
    )?;
    let known = |number: i64| (number >= 0).then_some(number);
    let stored: BTreeMap<_, _> = by_partition(described).collect();
    let partitions = stored
        .into_iter()
        .map(|((_, topic, partition), stored)| SharePartition {
            topic,
            partition,
            start_offset: known(stored.start_offset),
            lag: known(stored.lag),
            in_flight: None,
        });
    Ok(partitions.collect())
}

/// Returns the stored offsets with the in-flight records of the leaders that respond.
///
/// # Errors
/// The coordinator is unreachable or returns an error.
pub async fn partitions(cluster: &mut Cluster, group: &str) -> Result<Vec<SharePartition>, CliError> {
    let mut partitions = offsets(cluster, group).await?;
    let mut brokers = BrokerFanOut::connect(cluster.conn_config(), LEADER_TIMEOUT).await?;
    InFlightReports::query(&mut brokers, &[group])
        .await
        .add_to(group, &mut partitions);
    Ok(partitions)
}

/// The in-flight records that partition leaders have reported.
#[derive(Debug)]
pub struct InFlightReports(BTreeMap<GroupPartition, ResponsePartition>);

impl InFlightReports {
    /// Asks every broker about these groups.
    pub async fn query(brokers: &mut BrokerFanOut, groups: &[&str]) -> Self {
        let request = DescribeShareGroupOffsetsRequest {
            describe_in_flight: true,
            ..describe_request(groups)
        };
        let query = async |_, client: &mut Client| Ok(client.call(1, &request).await?.1.groups);
        let responses = brokers.call_each(brokers.broker_ids(), query).await.into_values();
        // Apache Kafka ignores the flag and sends no in-flight records.
        let mut reports: Vec<_> = responses
            .flatten()
            .flatten()
            .flat_map(by_partition)
            .filter(|(_, partition)| partition.in_flight != Default::default())
            .collect();
        // The newest leader wins over one that does not know of its successor yet.
        reports.sort_by_key(|(_, report)| report.leader_epoch);
        Self(reports.into_iter().collect())
    }

    /// Moves the reports about a group into its partitions.
    pub fn add_to(&mut self, group: &str, partitions: &mut [SharePartition]) {
        for it in partitions {
            it.in_flight = self
                .0
                .remove(&(group.to_owned(), it.topic.clone(), it.partition))
                .map(to_in_flight);
        }
    }
}

/// Sets the start offsets of a group without members, and creates the group if needed.
///
/// # Errors
/// The coordinator is unreachable or rejects a partition.
pub async fn alter_offsets(
    cluster: &mut Cluster,
    group: &str,
    topics: Vec<AlterShareGroupOffsetsRequestTopic>,
) -> Result<(), CliError> {
    let request = AlterShareGroupOffsetsRequest {
        group_id: group.to_owned(),
        topics,
    };
    let key = CoordinatorKey::Group(group);
    let reply = coordinator::call(cluster, key, 0, &request, |_, response| response.error_code).await?;
    let response = reply.response;
    check_write_error(response.error_code, response.error_message.as_deref(), group)?;
    collect_errors(response.responses.iter().flat_map(|topic| {
        topic.partitions.iter().map(|partition| {
            let what = format!("{group} in {}-{}", topic.topic_name, partition.partition_index);
            check_write_error(partition.error_code, partition.error_message.as_deref(), &what)
        })
    }))
}

/// Deletes a group's state for these topics. Returns the result of each topic.
///
/// # Errors
/// The coordinator is unreachable or rejects the request.
pub async fn delete_offsets(
    cluster: &mut Cluster,
    group: &str,
    topics: impl Iterator<Item = String>,
) -> Result<Vec<Result<String, CliError>>, CliError> {
    let topics = topics
        .map(|topic_name| DeleteShareGroupOffsetsRequestTopic { topic_name })
        .collect();
    let request = DeleteShareGroupOffsetsRequest {
        group_id: group.to_owned(),
        topics,
    };
    let key = CoordinatorKey::Group(group);
    let reply = coordinator::call(cluster, key, 0, &request, |_, response| response.error_code).await?;
    let response = reply.response;
    check_write_error(response.error_code, response.error_message.as_deref(), group)?;
    let results = response.responses.into_iter().map(|result| {
        check_write_error(
            result.error_code,
            result.error_message.as_deref(),
            &format!("{group} in {}", result.topic_name),
        )
        .map(|()| result.topic_name)
    });
    Ok(results.collect())
}

/// A group, a topic and a partition.
type GroupPartition = (String, String, i32);

/// Builds a request for all stored offsets of these groups.
pub fn describe_request(groups: &[&str]) -> DescribeShareGroupOffsetsRequest {
    let group = |name: &&str| DescribeShareGroupOffsetsRequestGroup {
        group_id: (*name).to_owned(),
        topics: None,
    };
    DescribeShareGroupOffsetsRequest {
        groups: groups.iter().map(group).collect(),
        describe_in_flight: false,
    }
}

fn by_partition(
    described: DescribeShareGroupOffsetsResponseGroup,
) -> impl Iterator<Item = (GroupPartition, ResponsePartition)> {
    described.topics.into_iter().flat_map(move |topic| {
        let group = described.group_id.clone();
        let partitions = topic.partitions.into_iter();
        partitions.map(move |partition| {
            (
                (group.clone(), topic.topic_name.clone(), partition.partition_index),
                partition,
            )
        })
    })
}

fn to_in_flight(report: ResponsePartition) -> InFlight {
    let records = report.in_flight;
    let state = match records.oldest_state {
        0 => Some(RecordState::Available),
        1 => Some(RecordState::Acquired {
            member: records.oldest_member_id,
            lock_left_ms: records.oldest_lock_left_ms,
        }),
        3 => Some(RecordState::Archiving),
        _ => None,
    };
    InFlight {
        end_offset: records.end_offset,
        available: records.available,
        acquired: records.acquired,
        archiving: records.archiving,
        complete: records.complete,
        is_window_full: records.is_window_full,
        redelivered: records.redelivered_total,
        archived: records.archived_total,
        oldest: state.map(|state| OldestRecord {
            offset: report.start_offset,
            delivery_count: records.oldest_delivery_count,
            state,
        }),
    }
}
