//! `millrace group list`: queries every broker for the groups that it coordinates.

use std::time::Duration;

use serde::Serialize;
use wire::messages::ListGroupsRequest;

use crate::cluster::client::Client;
use crate::cluster::connection_config::ConnectionConfig;
use crate::cluster::errors::check_error;
use crate::cluster::fan_out::BrokerFanOut;
use crate::error::CliError;
use crate::terminal::table::table;
use crate::terminal::{Style, print, print_json};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(40);

#[derive(Debug, Serialize)]
struct GroupListing {
    group: String,
    state: Option<String>,
    #[serde(rename = "type")]
    kind: Option<String>,
    protocol_type: String,
    coordinator: i32,
}

/// Lists the groups of all brokers that respond.
///
/// # Errors
/// Fails after printing the list if a broker does not respond, because its groups are missing.
pub async fn run(conn_config: &ConnectionConfig, style: Style) -> Result<(), CliError> {
    let mut brokers = BrokerFanOut::connect(conn_config, REQUEST_TIMEOUT).await?;
    let (mut groups, mut missing) = (Vec::new(), Vec::new());
    for result in brokers
        .call_each(brokers.broker_ids(), list_on_broker)
        .await
        .into_values()
    {
        match result {
            Ok(listed) => groups.extend(listed),
            Err(reason) => missing.push(format!("the list may be incomplete: {reason}")),
        }
    }
    groups.sort_by(|item, other| item.group.cmp(&other.group));
    match style {
        Style::Json => print_json(&groups),
        Style::Text if groups.is_empty() && !missing.is_empty() => {}
        Style::Text if groups.is_empty() => print("no groups"),
        Style::Text => lines(&groups).iter().for_each(|line| print(line)),
    }
    match missing.is_empty() {
        true => Ok(()),
        false => Err(CliError::Failed(missing.join("\n"))),
    }
}

async fn list_on_broker(broker: i32, client: &mut Client) -> Result<Vec<GroupListing>, CliError> {
    let (version, response) = client.call(5, &ListGroupsRequest::default()).await?;
    check_error(response.error_code, None, "cannot list the groups")?;
    let groups = response.groups.into_iter().map(|group| GroupListing {
        group: group.group_id,
        state: (4 <= version.0).then_some(group.group_state),
        kind: (5 <= version.0).then_some(group.group_type),
        protocol_type: group.protocol_type,
        coordinator: broker,
    });
    Ok(groups.collect())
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
