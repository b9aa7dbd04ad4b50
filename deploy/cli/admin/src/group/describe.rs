//! `millrace group describe`: members, assignments, committed offsets, log end offsets and lag.

use std::collections::BTreeMap;
use std::time::Duration;

use cli_client::advice;
use cli_client::fan_out::{BrokerFanOut, DETAILS_TIMEOUT};
use cli_client::group_activity::{self, GroupActivity};
use cli_client::group_offsets::CommittedOffset;
use cli_client::groups::{self, DEAD, GroupDescription};
use cli_client::position_lags::{PositionLags, has_telemetry};
use cli_client::timeout::timeout;
use cli_client::{Cluster, group_offsets, offsets};
use cli_io::address::Address;
use cli_io::error::CliError;
use cli_io::terminal::table::{or_dash, pluralize, table};
use cli_io::terminal::{Style, print_result};
use findings::finding_lines;
use serde::Serialize;

use super::describe_share::{self, ShareGroupView};
use super::members::{self, MemberView};

/// The time for which the command waits for a broker's telemetry, which it can do without.
const TELEMETRY_TIMEOUT: Duration = Duration::from_secs(3);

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
    /// Why a streams group has no tasks.
    #[serde(skip_serializing_if = "Option::is_none")]
    not_ready: Option<String>,
    #[serde(flatten)]
    activity: GroupActivity,
}

/// A partition that a group reads.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct GroupPartitionView {
    pub topic: String,
    pub partition: i32,
    pub committed: Option<i64>,
    pub log_end: Option<i64>,
    pub lag: Option<i64>,
    pub member: Option<String>,
    /// The lag that the member has pushed as telemetry. It counts from its position, not from the committed offset.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub position_lag: Option<i64>,
}

impl GroupPartitionView {
    /// Sets the log end offset, and the lag that follows from it.
    pub fn set_log_end(&mut self, log_end: Option<i64>) {
        self.log_end = log_end;
        self.lag = self
            .committed
            .zip(log_end)
            .map(|(committed, end)| (end - committed).max(0));
    }

    /// Sets the lag that the partition's member has reported.
    pub fn set_position_lag(&mut self, members: &[MemberView], lags: &PositionLags) {
        let member = self
            .member
            .as_ref()
            .and_then(|id| members.iter().find(|member| member.id == *id));
        self.position_lag =
            member.and_then(|member| lags.find(&member.client, &member.host, &self.topic, self.partition));
    }
}

/// Describes and prints each group.
///
/// # Errors
/// Fails if a group does not exist or cannot be queried.
pub async fn run(cluster: &mut Cluster, groups: &[String], style: Style) -> Result<(), CliError> {
    let mut views = Vec::new();
    let lags = position_lags(cluster).await;
    for group in groups {
        let (described, coordinator) = groups::describe(cluster, group).await?;
        described.check(group)?;
        views.push(match &described {
            GroupDescription::Share(share) => View::Share(
                describe_share::view(cluster, share, members::views(&described), &coordinator).await?,
            ),
            _ => View::Offsets(view(cluster, group, &described, &coordinator, &lags).await?),
        });
    }
    let lines = |view: &View| match view {
        View::Offsets(view) => lines(view),
        View::Share(view) => describe_share::lines(view),
    };
    print_result(style, &views, views.iter().flat_map(lines));
    Ok(())
}

async fn view(
    cluster: &mut Cluster,
    group: &str,
    described: &GroupDescription,
    coordinator: &Address,
    lags: &PositionLags,
) -> Result<GroupView, CliError> {
    let committed_offsets = group_offsets::fetch_offsets(cluster, group).await?;
    if described.state() == DEAD && committed_offsets.is_empty() {
        return Err(CliError::Failed(format!(
            "{group}: there is no such group; run `millrace group list` to list the groups"
        )));
    }
    let members = members::views(described);
    let mut partitions = partition_views(&members, &committed_offsets);
    let ends = log_end_offsets(cluster, &partitions).await;
    for item in &mut partitions {
        item.set_log_end(ends.get(&(item.topic.clone(), item.partition)).copied());
        item.set_position_lag(&members, lags);
    }
    let (group_epoch, assignment_epoch) = described.epochs().unzip();
    // The description is useful without it.
    let activity = timeout(DETAILS_TIMEOUT, group_activity::describe(cluster, group)).await;
    let mut activity = activity.ok().and_then(Result::ok).flatten().unwrap_or_default();
    advice::complete_steps(&mut activity.findings);
    Ok(GroupView {
        activity,
        group: group.to_owned(),
        state: described.state().to_owned(),
        kind: described.kind(),
        group_epoch,
        assignment_epoch,
        assignor: described.assignor().to_owned(),
        coordinator: coordinator.to_string(),
        lag: partitions.iter().filter_map(|item| item.lag).sum(),
        members,
        partitions,
        not_ready: match described {
            GroupDescription::Streams(it) if it.group_state == "NotReady" => {
                Some(it.not_ready_reason.clone()).filter(|reason| !reason.is_empty())
            }
            _ => None,
        },
    })
}

async fn position_lags(cluster: &mut Cluster) -> PositionLags {
    let client = cluster.any();
    if has_telemetry(client)
        && let Ok(mut brokers) = BrokerFanOut::connect(client.conn_config(), TELEMETRY_TIMEOUT).await
    {
        return PositionLags::query(&mut brokers).await;
    }
    PositionLags::default()
}

/// Returns the partitions that are assigned or have a committed offset, in order and without log end offsets.
pub fn partition_views(members: &[MemberView], offsets: &[CommittedOffset]) -> Vec<GroupPartitionView> {
    let mut views: BTreeMap<(String, i32), GroupPartitionView> = BTreeMap::new();
    for (key, member) in owners(members) {
        views.entry(key).or_default().member = Some(member);
    }
    for item in offsets {
        views
            .entry((item.topic.clone(), item.partition))
            .or_default()
            .committed = Some(item.offset);
    }
    let named = |((topic, partition), view)| GroupPartitionView {
        topic,
        partition,
        ..view
    };
    views.into_iter().map(named).collect()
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
pub async fn log_end_offsets(
    cluster: &mut Cluster,
    requested: &[GroupPartitionView],
) -> BTreeMap<(String, i32), i64> {
    let mut by_topic: BTreeMap<&String, Vec<i32>> = BTreeMap::new();
    for item in requested {
        by_topic.entry(&item.topic).or_default().push(item.partition);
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

/// The position lag follows the committed lag, if any member has reported one.
const POSITION_LAG_COLUMN: usize = 5;

/// Returns the group's state and its progress.
fn state_lines(view: &GroupView) -> Vec<String> {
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
    lines.extend(
        view.not_ready
            .iter()
            .map(|reason| format!("  not ready: {reason}")),
    );
    let topics = view.activity.topics.iter().filter(|topic| topic.lag > 0);
    lines.extend(topics.map(|topic| format!("  {}: {}", topic.topic, topic.sentence())));
    lines
}

fn lines(view: &GroupView) -> Vec<String> {
    let mut lines = state_lines(view);
    let has_position_lag = view
        .partitions
        .iter()
        .any(|partition| partition.position_lag.is_some());
    let find_member = |id: &String| view.members.iter().find(|member| member.id == *id);
    let rows: Vec<Vec<String>> = view
        .partitions
        .iter()
        .map(|item| {
            let member = item.member.as_ref();
            let host = member
                .and_then(find_member)
                .map_or("-", |member| member.host.as_str());
            let mut row = vec![
                item.topic.clone(),
                item.partition.to_string(),
                or_dash(item.committed),
                or_dash(item.log_end),
                or_dash(item.lag),
                or_dash(member),
                host.to_owned(),
            ];
            row.splice(
                POSITION_LAG_COLUMN..POSITION_LAG_COLUMN,
                has_position_lag.then(|| or_dash(item.position_lag)),
            );
            row
        })
        .collect();
    if !rows.is_empty() {
        let mut heading = vec![
            "topic",
            "partition",
            "committed",
            "log end",
            "lag",
            "member",
            "host",
        ];
        heading.splice(
            POSITION_LAG_COLUMN..POSITION_LAG_COLUMN,
            has_position_lag.then_some("position lag"),
        );
        lines.extend(table(&heading, &rows).iter().map(|line| format!("  {line}")));
    }
    lines.extend(member_lines(view).iter().map(|line| format!("  {line}")));
    lines.extend(finding_lines(&view.activity.findings));
    lines
}

/// Returns the epochs and assignments of a group that is not classic and has members, and the idle members of any group.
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
            position_lag: None,
        };
        let view = GroupView {
            activity: GroupActivity::default(),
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
            not_ready: None,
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
