//! `kafka-consumer-groups`.

mod args;
mod delete;
mod describe;
mod reset;

use cli_client::Cluster;
use cli_client::errors::{check_failures, collect_errors};
use cli_client::fan_out::BrokerFanOut;
use cli_client::groups::{self, CLASSIC, CONSUMER, GroupListing, LIST_TIMEOUT};
use cli_io::error::CliError;
use cli_io::terminal::print;

use super::columns::print_table;
use super::usage::Tool;
use args::GroupsArgs;

const STATES: [&str; 7] = [
    "Assigning",
    "CompletingRebalance",
    "Dead",
    "Empty",
    "PreparingRebalance",
    "Reconciling",
    "Stable",
];

/// Runs `kafka-consumer-groups`.
pub async fn run(args: GroupsArgs, tool: &Tool<'_>) -> Result<(), CliError> {
    args.check().map_err(|reason| tool.unsupported(reason))?;
    let mut cluster = args.connection.cluster().await?;
    let mut groups = args.group.clone();
    let mut failures = Vec::new();
    if args.list || args.all_groups {
        let mut brokers = BrokerFanOut::connect(cluster.conn_config(), LIST_TIMEOUT).await?;
        let (mut listed, missing) = groups::list(&mut brokers).await;
        listed.retain(is_consumer_group);
        failures.extend(
            missing
                .iter()
                .map(|reason| format!("the list may be incomplete: {reason}")),
        );
        if args.list {
            print_list(listed, &args, tool)?;
            return check_failures(&failures);
        }
        groups = listed.into_iter().map(|listing| listing.group).collect();
    }
    groups.sort();
    groups.dedup();
    let outcome = act(&mut cluster, &groups, &args, tool).await;
    check_failures(&failures)?;
    outcome
}

async fn act(
    cluster: &mut Cluster,
    groups: &[String],
    args: &GroupsArgs,
    tool: &Tool<'_>,
) -> Result<(), CliError> {
    if args.reset_offsets {
        return reset::run(cluster, groups, args, tool).await;
    }
    if args.delete {
        return delete::delete_groups(cluster, groups).await;
    }
    let mut results = Vec::new();
    for group in groups {
        results.push(if args.describe {
            describe::run(cluster, group, args).await
        } else {
            delete::delete_offsets(cluster, group, args).await
        });
    }
    collect_errors(results)
}

/// Kafka's tool leaves out share groups, streams groups and the workers of Kafka Connect.
fn is_consumer_group(listing: &GroupListing) -> bool {
    let kind = listing.kind.as_deref().unwrap_or(CLASSIC).to_ascii_lowercase();
    [CLASSIC, CONSUMER].contains(&kind.as_str()) && ["", CONSUMER].contains(&listing.protocol_type.as_str())
}

fn print_list(listed: Vec<GroupListing>, args: &GroupsArgs, tool: &Tool<'_>) -> Result<(), CliError> {
    let states = wanted(args.state.as_deref(), &STATES).map_err(|reason| tool.unsupported(&reason))?;
    let types =
        wanted(args.kind.as_deref(), &["Classic", "Consumer"]).map_err(|reason| tool.unsupported(&reason))?;
    let mut columns = vec![("GROUP", 25)];
    if args.kind.is_some() {
        columns.push(("TYPE", 20));
    }
    if args.state.is_some() {
        columns.push(("STATE", 20));
    }
    let mut rows = Vec::new();
    for listing in listed {
        let mut row = vec![listing.group];
        if args.kind.is_some() {
            let Some(kind) = find_name(&types, listing.kind.as_deref().unwrap_or(CLASSIC)) else {
                continue;
            };
            row.push(kind.to_owned());
        }
        if args.state.is_some() {
            let Some(state) = find_name(&states, listing.state.as_deref().unwrap_or_default()) else {
                continue;
            };
            row.push(state.to_owned());
        }
        rows.push(row);
    }
    if columns.len() == 1 {
        rows.iter().for_each(|row| print(&row[0]));
    } else {
        print_table(&columns, &rows, " ");
    }
    Ok(())
}

/// Returns the names in a list, or all known ones if it is empty.
fn wanted(list: Option<&str>, known: &[&'static str]) -> Result<Vec<&'static str>, String> {
    let Some(list) = list.filter(|list| !list.is_empty()) else {
        return Ok(known.to_vec());
    };
    let find =
        |name| find_name(known, name).ok_or_else(|| format!("{name:?} is none of {}", known.join(", ")));
    list.split(',').map(find).collect()
}

fn find_name(known: &[&'static str], name: &str) -> Option<&'static str> {
    known
        .iter()
        .copied()
        .find(|known| known.eq_ignore_ascii_case(name.trim()))
}
