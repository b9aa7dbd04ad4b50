//! `millrace group describe` for a share group: start offsets, lag, in-flight records and members.

use cli_client::Cluster;
use cli_client::groups::SHARE;
use cli_client::share_groups::{self, InFlight, SharePartition};
use cli_io::address::Address;
use cli_io::error::CliError;
use cli_io::terminal::table::{or_dash, pluralize, table};
use serde::Serialize;
use wire::messages::share_group_describe::DescribedGroup;

use super::members::MemberView;

/// A share group, with the fields that it has in common with other groups under the same names.
#[derive(Debug, Serialize)]
pub struct ShareGroupView {
    group: String,
    state: String,
    #[serde(rename = "type")]
    kind: &'static str,
    group_epoch: i32,
    assignment_epoch: i32,
    assignor: String,
    coordinator: String,
    members: Vec<MemberView>,
    partitions: Vec<SharePartition>,
    /// The total over all partitions whose lag is known.
    lag: i64,
}

/// Adds the offsets and the in-flight records to a description.
pub async fn view(
    cluster: &mut Cluster,
    group: &DescribedGroup,
    members: Vec<MemberView>,
    coordinator: &Address,
) -> Result<ShareGroupView, CliError> {
    let partitions = share_groups::partitions(cluster, &group.group_id).await?;
    Ok(ShareGroupView {
        group: group.group_id.clone(),
        state: group.group_state.clone(),
        kind: SHARE,
        group_epoch: group.group_epoch,
        assignment_epoch: group.assignment_epoch,
        assignor: group.assignor_name.clone(),
        coordinator: coordinator.to_string(),
        members,
        lag: partitions.iter().filter_map(|partition| partition.lag).sum(),
        partitions,
    })
}

/// Formats a view.
pub fn lines(view: &ShareGroupView) -> Vec<String> {
    let ShareGroupView {
        group,
        state,
        assignor,
        coordinator,
        lag,
        ..
    } = view;
    let count = pluralize(view.members.len(), "member");
    let mut lines = vec![format!(
        "{group}  {state}, assignor {assignor}, {count}, coordinator {coordinator}, lag {lag}, type {SHARE}"
    )];
    let mut add_table = |heading: &[&str], rows: Vec<Vec<String>>| {
        if !rows.is_empty() {
            lines.extend(table(heading, &rows).iter().map(|line| format!("  {line}")));
        }
    };
    let heading = [
        "topic",
        "partition",
        "start",
        "lag",
        "acquired",
        "available",
        "archiving",
        "redelivered",
        "archived",
    ];
    add_table(&heading, view.partitions.iter().map(partition_row).collect());
    add_table(
        &["member", "client", "host", "partitions"],
        view.members.iter().map(member_row).collect(),
    );
    lines
}

fn partition_row(partition: &SharePartition) -> Vec<String> {
    let counts = |in_flight: &InFlight| {
        [
            in_flight.acquired,
            in_flight.available,
            in_flight.archiving,
            in_flight.redelivered,
            in_flight.archived,
        ]
        .map(Some)
    };
    let numbers = [partition.start_offset, partition.lag]
        .into_iter()
        .chain(partition.in_flight.as_ref().map_or([None; 5], counts));
    let numbers = numbers.map(or_dash);
    [partition.topic.clone(), partition.partition.to_string()]
        .into_iter()
        .chain(numbers)
        .collect()
}

fn member_row(member: &MemberView) -> Vec<String> {
    let (partitions, _) = member.format_assignments();
    vec![
        member.id.clone(),
        member.client.clone(),
        member.host.clone(),
        partitions,
    ]
}
