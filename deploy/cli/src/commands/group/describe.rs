//! `millrace group describe`: members, assignments, committed offsets, log end offsets and lag.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use super::describe_share::{self, ShareGroupView};
use super::members::{self, MemberView};
use crate::address::Address;
use crate::cluster::groups::{self, DEAD, GroupDescription};
use crate::cluster::{Cluster, group_offsets, offsets};
use crate::error::CliError;
use crate::terminal::table::{pluralize, table};
use crate::terminal::{Style, print, print_json};

#[derive(Debug, Serialize)]
#[serde(untagged)]
enum View {
    Offsets(GroupView),
    Share(ShareGroupView),
}

#[derive(Debug, Serialize)]
struct GroupView {
    group: String,
    state: String,
    #[serde(rename = "type")]
    kind: &'static str,
    /// `None` for a classic group.
    group_epoch: Option<i32>,
    /// The group epoch for which the target assignment was computed. `None` for a classic group.
    assignment_epoch: Option<i32>,
    assignor: String,
    coordinator: String,
    members: Vec<MemberView>,
    partitions: Vec<GroupPartitionView>,
    /// The total over all partitions with a committed offset.
    lag: i64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
struct GroupPartitionView {
    topic: String,
    partition: i32,
    committed: Option<i64>,
    log_end: Option<i64>,
    lag: Option<i64>,
    member: Option<String>,
}

/// Describes and prints each group.
///
/// # Errors
/// Fails if a group does not exist or cannot be queried.
pub async fn run(cluster: &mut Cluster, groups: &[String], style: Style) -> Result<(), CliError> {
    let mut views = Vec::new();
    for group in groups {
        let (described, coordinator) = groups::describe(cluster, group).await?;
        described.check(group)?;
        views.push(match &described {
            GroupDescription::Share(share) => View::Share(
                describe_share::view(cluster, share, members::views(&described), &coordinator).await?,
            ),
            _ => View::Offsets(view(cluster, group, &described, &coordinator).await?),
        });
    }
    let lines = |view: &View| match view {
        View::Offsets(view) => lines(view),
        View::Share(view) => describe_share::lines(view),
    };
    match style {
        Style::Json => print_json(&views),
        Style::Text => views.iter().flat_map(lines).for_each(|line| print(&line)),
    }
    Ok(())
}

async fn view(
    cluster: &mut Cluster,
    group: &str,
    described: &GroupDescription,
    coordinator: &Address,
) -> Result<GroupView, CliError> {
    let committed_offsets = group_offsets::fetch_offsets(cluster, group).await?;
    if described.state() == DEAD && committed_offsets.is_empty() {
        return Err(CliError::Failed(format!(
            "{group}: there is no such group; run `millrace group list` to list the groups"
        )));
    }
    let members = members::views(described);
    let owners = owners(&members);
    let mut requested: BTreeSet<(String, i32)> = owners.keys().cloned().collect();
    requested.extend(
        committed_offsets
            .iter()
            .map(|item| (item.topic.clone(), item.partition)),
    );
    let ends = log_end_offsets(cluster, &requested).await;
    let partitions: Vec<GroupPartitionView> = requested
        .into_iter()
        .map(|(topic, partition)| {
            let at =
                |item: &&group_offsets::CommittedOffset| item.topic == topic && item.partition == partition;
            let committed = committed_offsets.iter().find(at).map(|item| item.offset);
            let key = (topic, partition);
            let log_end = ends.get(&key).copied();
            let lag = committed
                .zip(log_end)
                .map(|(committed, end)| (end - committed).max(0));
            let member = owners.get(&key).cloned();
            GroupPartitionView {
                topic: key.0,
                partition,
                committed,
                log_end,
                lag,
                member,
            }
        })
        .collect();
    let (assignor, epochs) = match described {
        GroupDescription::Classic(it) => (&it.protocol_data, None),
        GroupDescription::Consumer(it) => (&it.assignor_name, Some((it.group_epoch, it.assignment_epoch))),
        GroupDescription::Share(it) => (&it.assignor_name, Some((it.group_epoch, it.assignment_epoch))),
    };
    let (group_epoch, assignment_epoch) = epochs.unzip();
    Ok(GroupView {
        group: group.to_owned(),
        state: described.state().to_owned(),
        kind: described.kind(),
        group_epoch,
        assignment_epoch,
        assignor: assignor.clone(),
        coordinator: coordinator.to_string(),
        lag: partitions.iter().filter_map(|item| item.lag).sum(),
        members,
        partitions,
    })
}

fn owners(members: &[MemberView]) -> BTreeMap<(String, i32), String> {
    let mut owners = BTreeMap::new();
    for member in members {
        for (topic, partitions) in &member.partitions {
            let of_topic = partitions
                .iter()
                .map(|item| ((topic.clone(), *item), member.id.clone()));
            owners.extend(of_topic);
        }
    }
    owners
}

/// Returns the log end offsets that are available. Omits deleted topics and leaderless partitions.
async fn log_end_offsets(
    cluster: &mut Cluster,
    requested: &BTreeSet<(String, i32)>,
) -> BTreeMap<(String, i32), i64> {
    let mut by_topic: BTreeMap<&String, Vec<i32>> = BTreeMap::new();
    for (topic, partition) in requested {
        by_topic.entry(topic).or_default().push(*partition);
    }
    let mut found = BTreeMap::new();
    for (name, partitions) in by_topic {
        let Ok(topic) = cluster.topic(name).await else {
            continue;
        };
        let ranges = offsets::try_resolve(cluster, &topic, &partitions, offsets::OffsetSpec::Latest)
            .await
            .unwrap_or_default();
        found.extend(
            ranges
                .into_iter()
                .filter_map(|(partition, range)| Some(((name.clone(), partition), range.ok()?.end))),
        );
    }
    found
}

fn lines(view: &GroupView) -> Vec<String> {
    let assignor = if view.assignor.is_empty() {
        "-"
    } else {
        &view.assignor
    };
    let mut lines = vec![format!(
        "{}  {}, assignor {assignor}, {}, coordinator {}, lag {}, type {}",
        view.group,
        view.state,
        pluralize(view.members.len(), "member"),
        view.coordinator,
        view.lag,
        view.kind
    )];
    let number = |number: Option<i64>| number.map_or_else(|| "-".to_owned(), |number| number.to_string());
    let find_member = |id: &String| view.members.iter().find(|member| member.id == *id);
    let rows: Vec<Vec<String>> = view
        .partitions
        .iter()
        .map(|item| {
            let member = item.member.as_ref();
            let host = member
                .and_then(find_member)
                .map_or("-", |member| member.host.as_str());
            vec![
                item.topic.clone(),
                item.partition.to_string(),
                number(item.committed),
                number(item.log_end),
                number(item.lag),
                member.cloned().unwrap_or_else(|| "-".to_owned()),
                host.to_owned(),
            ]
        })
        .collect();
    if !rows.is_empty() {
        let heading = [
            "topic",
            "partition",
            "committed",
            "log end",
            "lag",
            "member",
            "host",
        ];
        lines.extend(table(&heading, &rows).iter().map(|line| format!("  {line}")));
    }
    lines.extend(member_lines(view).iter().map(|line| format!("  {line}")));
    lines
}

/// Returns the epochs and assignments of a consumer group that has members, and the idle members of any group.
fn member_lines(view: &GroupView) -> Vec<String> {
    let mut lines = Vec::new();
    if let Some((group_epoch, assignment_epoch)) = view.group_epoch.zip(view.assignment_epoch)
        && !view.members.is_empty()
    {
        lines.push(format!(
            "group epoch {group_epoch}, assignment epoch {assignment_epoch}"
        ));
        lines.extend(members::assignment_table(&view.members));
    }
    let idle = view
        .members
        .iter()
        .filter(|member| member.partitions.values().all(Vec::is_empty));
    lines.extend(idle.map(|member| format!("{} at {} has no assigned partitions", member.id, member.host)));
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn group_output_lists_partitions_and_idle_members() {
        let member = |id: &str, partitions: &[i32]| MemberView {
            id: id.to_owned(),
            client: "c".to_owned(),
            host: "/127.0.0.1".to_owned(),
            partitions: BTreeMap::from([("orders".to_owned(), partitions.to_vec())]),
            ..MemberView::default()
        };
        let partition = GroupPartitionView {
            topic: "orders".to_owned(),
            partition: 0,
            committed: Some(5),
            log_end: Some(7),
            lag: Some(2),
            member: Some("m1".to_owned()),
        };
        let view = GroupView {
            group: "g".to_owned(),
            state: "Stable".to_owned(),
            kind: "classic",
            group_epoch: None,
            assignment_epoch: None,
            assignor: "range".to_owned(),
            coordinator: "127.0.0.1:9092".to_owned(),
            members: vec![member("m1", &[0]), member("m2", &[])],
            partitions: vec![partition],
            lag: 2,
        };
        assert_eq!(
            lines(&view),
            [
                "g  Stable, assignor range, 2 members, coordinator 127.0.0.1:9092, lag 2, type classic",
                "  topic   partition  committed  log end  lag  member  host",
                "  orders  0          5          7        2    m1      /127.0.0.1",
                "  m2 at /127.0.0.1 has no assigned partitions",
            ]
        );
    }
}
