//! `millrace group list`: queries every broker for the groups that it coordinates.

use std::collections::{BTreeMap, BTreeSet};

use cli_client::all_groups::{self, GroupSnapshot};
use cli_client::broker_report::{self, ReportScope};
use cli_client::client::Client;
use cli_client::connection_config::ConnectionConfig;
use cli_client::describe;
use cli_client::end_offsets::{self, TopicPartition};
use cli_client::errors::check_failures;
use cli_client::fan_out::{BrokerFanOut, DETAILS_TIMEOUT};
use cli_client::groups::{self, GroupListing, LIST_TIMEOUT};
use cli_io::error::CliError;
use cli_io::terminal::table::{or_dash, table};
use cli_io::terminal::{Style, print, print_json, print_lines};
use serde::Serialize;

#[derive(Serialize)]
struct GroupRow {
    #[serde(flatten)]
    listing: GroupListing,
    lag: Lag,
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
pub async fn run(conn_config: &ConnectionConfig, style: Style) -> Result<(), CliError> {
    let mut brokers = BrokerFanOut::connect(conn_config, LIST_TIMEOUT).await?;
    let (groups, mut failures) = groups::list(&mut brokers).await;
    failures.extend(unloaded_groups(&mut brokers).await);
    brokers.set_timeout(DETAILS_TIMEOUT);
    let mut lags = query_lags(&mut brokers).await;
    let to_row = |listing: GroupListing| GroupRow {
        lag: lags.remove(&listing.group).unwrap_or(Lag::Unknown),
        listing,
    };
    let groups: Vec<GroupRow> = groups.into_iter().map(to_row).collect();
    let incomplete = |reason: &String| format!("the list may be incomplete: {reason}");
    let missing: Vec<String> = failures.iter().map(incomplete).collect();
    match style {
        Style::Json => print_json(&groups),
        Style::Text if groups.is_empty() && !missing.is_empty() => {}
        Style::Text if groups.is_empty() => print("no groups"),
        Style::Text => print_lines(lines(&groups)),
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

fn lines(groups: &[GroupRow]) -> Vec<String> {
    let row = |GroupRow { listing: item, lag }: &GroupRow| {
        vec![
            item.group.clone(),
            or_dash(item.state.as_ref()),
            or_dash(item.kind.as_ref()),
            item.protocol_type.clone(),
            match lag {
                Lag::Records(count) => count.to_string(),
                Lag::NoOffsets => "-".to_owned(),
                Lag::Unknown => "unknown".to_owned(),
            },
            item.coordinator.to_string(),
        ]
    };
    let rows: Vec<_> = groups.iter().map(row).collect();
    table(
        &["group", "state", "type", "protocol", "lag", "coordinator"],
        &rows,
    )
}
