//! `millrace group list`: queries every broker for the groups that it coordinates.

use std::collections::{BTreeMap, BTreeSet};

use cli_client::all_groups::{self, GroupSnapshot};
use cli_client::broker_report::{self, ReportScope};
use cli_client::client::Client;
use cli_client::connection_config::ConnectionConfig;
use cli_client::end_offsets::{self, TopicPartition};
use cli_client::errors::check_failures;
use cli_client::fan_out::{BrokerFanOut, DETAILS_TIMEOUT};
use cli_client::groups::{self, GroupListing, LIST_TIMEOUT};
use cli_client::{advice, describe, group_activity};
use cli_io::error::CliError;
use cli_io::terminal::list::first_lines;
use cli_io::terminal::table::{or_dash, table};
use cli_io::terminal::times::format_duration;
use cli_io::terminal::{Style, eprint, print, print_json, print_lines, shell_operand, shell_quote};
use findings::Code;
use serde::Serialize;

#[derive(Serialize)]
struct GroupRow {
    #[serde(flatten)]
    listing: GroupListing,
    lag: Lag,
    /// The age of the oldest unread record.
    time_behind_ms: Option<i64>,
    trend: Option<&'static str>,
    /// The codes of its findings.
    findings: Vec<Code>,
}

/// The sum over a group's partitions. Both special cases are null in JSON.
#[derive(Serialize)]
#[serde(untagged)]
enum Lag {
    Records(i64),
    NoOffsets,
    Unknown,
}

/// Lists the groups of all brokers that respond.
///
/// # Errors
/// Fails after printing the list if groups may be missing, because a broker does not respond or cannot load them.
pub async fn run(conn_config: &ConnectionConfig, is_wide: bool, style: Style) -> Result<(), CliError> {
    let mut brokers = BrokerFanOut::connect(conn_config, LIST_TIMEOUT).await?;
    let (groups, mut failures) = groups::list(&mut brokers).await;
    failures.extend(unloaded_groups(&mut brokers).await);
    brokers.set_timeout(DETAILS_TIMEOUT);
    let mut lags = query_lags(&mut brokers).await;
    let mut activities = group_activity::describe_all(&mut brokers).await;
    let to_row = |listing: GroupListing| {
        let activity = activities.remove(&listing.group).unwrap_or_default();
        GroupRow {
            lag: lags.remove(&listing.group).unwrap_or(Lag::Unknown),
            time_behind_ms: activity.time_behind_ms(),
            trend: activity.trend(),
            findings: activity.findings.iter().map(|finding| finding.code).collect(),
            listing,
        }
    };
    let groups: Vec<GroupRow> = groups.into_iter().map(to_row).collect();
    let incomplete = |reason: &String| format!("the list may be incomplete: {reason}");
    let missing: Vec<String> = failures.iter().map(incomplete).collect();
    match style {
        Style::Json => print_json(&groups),
        Style::Text if groups.is_empty() && !missing.is_empty() => {}
        Style::Text if groups.is_empty() => print("no groups"),
        Style::Text => {
            print_lines(lines(&groups, is_wide));
            hints(&groups).iter().for_each(|hint| eprint(hint));
        }
    }
    check_failures(&missing)
}

async fn query_lags(brokers: &mut BrokerFanOut) -> BTreeMap<String, Lag> {
    let (groups, _) = all_groups::describe(brokers).await;
    let offsets = groups.iter().flat_map(|group| &group.offsets);
    let consumed: BTreeSet<&String> = offsets.map(|committed| &committed.topic).collect();
    let topics = describe::describe_all_topics(brokers.cluster.any())
        .await
        .unwrap_or_default();
    let topics: Vec<_> = topics
        .iter()
        .filter(|topic| consumed.contains(&topic.name))
        .collect();
    let ends = end_offsets::high_watermarks(brokers, &topics).await;
    groups
        .iter()
        .map(|group| (group.description.name().to_owned(), total_lag(group, &ends)))
        .collect()
}

fn total_lag(group: &GroupSnapshot, ends: &BTreeMap<TopicPartition, i64>) -> Lag {
    let committed = group.offsets.iter().map(|committed| {
        let end = ends.get(&TopicPartition::new(&committed.topic, committed.partition))?;
        Some(end.saturating_sub(committed.offset).max(0))
    });
    let started = group
        .share_partitions
        .iter()
        .filter(|partition| partition.start_offset.is_some());
    let lags: Option<Vec<i64>> = committed.chain(started.map(|partition| partition.lag)).collect();
    match lags {
        Some(lags) => lags
            .into_iter()
            .reduce(i64::saturating_add)
            .map_or(Lag::NoOffsets, Lag::Records),
        None => Lag::Unknown,
    }
}

/// Describes the damaged records whose groups a broker leaves out of its list.
async fn unloaded_groups(brokers: &mut BrokerFanOut) -> Vec<String> {
    let query = async |_, client: &mut Client| Ok(broker_report::fetch(client, ReportScope::Broker).await);
    let reports = brokers.call_each(brokers.broker_ids(), query).await;
    let reports = reports.into_values().flatten().flatten();
    let problems = reports.flat_map(|report| report.coordinator_problems);
    let partitions: BTreeSet<String> = problems.map(|problem| problem.partition).collect();
    let of_groups = partitions
        .iter()
        .filter(|name| name.starts_with("__consumer_offsets-"));
    of_groups
        .map(|name| format!("a record of {name} cannot be loaded; see `millrace status`"))
        .collect()
}

/// Scripts read the table, so only `is_wide` adds columns to it.
fn lines(groups: &[GroupRow], is_wide: bool) -> Vec<String> {
    let row = |group: &GroupRow| {
        let item = &group.listing;
        vec![
            item.group.clone(),
            or_dash(item.state.as_ref()),
            or_dash(item.kind.as_ref()),
            item.protocol_type.clone(),
            match group.lag {
                Lag::Records(count) => count.to_string(),
                Lag::NoOffsets => "-".to_owned(),
                Lag::Unknown => "unknown".to_owned(),
            },
            item.coordinator.to_string(),
            or_dash(group.time_behind_ms.map(format_duration)),
            or_dash(group.trend),
        ]
    };
    let mut rows: Vec<_> = groups.iter().map(row).collect();
    let heading = [
        "group",
        "state",
        "type",
        "protocol",
        "lag",
        "coordinator",
        "behind",
        "trend",
    ];
    let count = if is_wide { heading.len() } else { heading.len() - 2 };
    rows.iter_mut().for_each(|row| row.truncate(count));
    table(&heading[..count], &rows)
}

fn hints(groups: &[GroupRow]) -> Vec<String> {
    let troubled = groups.iter().filter(|group| !group.findings.is_empty());
    let hints = troubled.map(|group| {
        advice::complete(&format!(
            "{} has the finding {}; run `millrace explain group {}`",
            shell_quote(&group.listing.group),
            group.findings[0].name(),
            shell_operand(&group.listing.group)
        ))
    });
    first_lines(hints, 10, "; --json lists all findings")
}
