//! `millrace group list`: queries every broker for the groups that it coordinates.

use std::collections::BTreeSet;

use cli_client::broker_report::{self, ReportScope};
use cli_client::client::Client;
use cli_client::connection_config::ConnectionConfig;
use cli_client::fan_out::BrokerFanOut;
use cli_client::groups::{self, GroupListing, LIST_TIMEOUT};
use cli_io::error::CliError;
use cli_io::terminal::table::table;
use cli_io::terminal::{Style, print, print_json};

/// Lists the groups of all brokers that respond.
///
/// # Errors
/// Fails after printing the list if groups may be missing, because a broker does not respond or cannot load them.
pub async fn run(conn_config: &ConnectionConfig, style: Style) -> Result<(), CliError> {
    let mut brokers = BrokerFanOut::connect(conn_config, LIST_TIMEOUT).await?;
    let (groups, mut failures) = groups::list(&mut brokers).await;
    failures.extend(unloaded_groups(&mut brokers).await);
    let incomplete = |reason: &String| format!("the list may be incomplete: {reason}");
    let missing: Vec<String> = failures.iter().map(incomplete).collect();
    match style {
        Style::Json => print_json(&groups),
        Style::Text if groups.is_empty() && !missing.is_empty() => {}
        Style::Text if groups.is_empty() => print("no groups"),
        Style::Text => lines(&groups).iter().for_each(|line| print(line)),
    }
    if missing.is_empty() {
        Ok(())
    } else {
        Err(CliError::Failed(missing.join("\n")))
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

fn lines(groups: &[GroupListing]) -> Vec<String> {
    let dash = |text: &Option<String>| text.clone().unwrap_or_else(|| "-".to_owned());
    let row = |item: &GroupListing| {
        vec![
            item.group.clone(),
            dash(&item.state),
            dash(&item.kind),
            item.protocol_type.clone(),
            item.coordinator.to_string(),
        ]
    };
    let rows: Vec<_> = groups.iter().map(row).collect();
    table(&["group", "state", "type", "protocol", "coordinator"], &rows)
}
