//! `millrace group list`: queries every broker for the groups that it coordinates.

use serde::Serialize;
use wire::messages::ListGroupsRequest;

use crate::cluster::Cluster;
use crate::cluster::errors::check_error;
use crate::error::CliError;
use crate::terminal::table::table;
use crate::terminal::{Style, print, print_json};

#[derive(Debug, Serialize)]
struct GroupListing {
    group: String,
    state: Option<String>,
    #[serde(rename = "type")]
    kind: Option<String>,
    protocol_type: String,
    coordinator: i32,
}

/// Lists the groups of all brokers.
///
/// # Errors
/// Fails if a broker does not respond, because its groups would be missing.
pub async fn run(cluster: &mut Cluster, style: Style) -> Result<(), CliError> {
    cluster.metadata(&[]).await?;
    let brokers: Vec<i32> = cluster.brokers().keys().copied().collect();
    let mut groups = Vec::new();
    for broker in brokers {
        let mut client = cluster.checkout(broker).await?;
        let (version, response) = client.call(5, &ListGroupsRequest::default()).await?;
        cluster.checkin(broker, client);
        check_error(
            response.error_code,
            None,
            &format!("cannot list the groups of broker {broker}"),
        )?;
        groups.extend(response.groups.into_iter().map(|group| GroupListing {
            group: group.group_id,
            state: (4 <= version.0).then_some(group.group_state),
            kind: (5 <= version.0).then_some(group.group_type),
            protocol_type: group.protocol_type,
            coordinator: broker,
        }));
    }
    groups.sort_by(|item, other| item.group.cmp(&other.group));
    match style {
        Style::Json => print_json(&groups),
        Style::Text if groups.is_empty() => print("no groups"),
        Style::Text => lines(&groups).iter().for_each(|line| print(line)),
    }
    Ok(())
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
