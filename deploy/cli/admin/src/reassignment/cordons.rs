//! Cordons brokers for a drain, and restores their previous cordons. Each broker is contacted directly, because a
//! broker accepts only its own configuration.
//!
//! This module must not remove a cordon that has no marker. That one belongs to the operator.

use cli_client::client::Client;
use cli_io::error::CliError;
use cli_io::terminal::eprint;
use metadata::reassignment_keys::{ALL, CORDONED_LOG_DIRS};
use wire::ErrorCode;
use wire::messages::IncrementalAlterConfigsRequest;
use wire::messages::incremental_alter_configs::AlterConfigsResource;

use super::cluster_state::ClusterState;
use super::configs::{self, KeyChange, KeyChanges};
use super::markers::{self, Marker};

/// Returns true if the feature levels allow cordons.
///
/// # Errors
/// Fails if a broker stops responding.
pub async fn are_supported(state: &ClusterState) -> Result<bool, CliError> {
    let open = state.brokers.iter().find(|(_, broker)| broker.accepts_replicas);
    let Some((id, Some(own))) = open.map(|(id, broker)| (*id, &broker.conn_config)) else {
        return Ok(true);
    };
    let request = IncrementalAlterConfigsRequest {
        resources: vec![cordon_change(id, KeyChange::Set(ALL.to_owned()))],
        validate_only: true,
        ..Default::default()
    };
    let (_, response) = Client::connect(own).await?.call(1, &request).await?;
    Ok(response
        .responses
        .iter()
        .all(|item| item.error_code != ErrorCode::INVALID_CONFIG))
}

/// Cordons a broker. Returns false if it is down or already cordoned.
///
/// # Errors
/// Fails if the broker stops responding or rejects the change.
pub async fn set(state: &ClusterState, broker: i32) -> Result<bool, CliError> {
    let Some(own) = state.conn_config(broker) else {
        return Ok(false);
    };
    if state.brokers[&broker].is_cordoned {
        return Ok(false);
    }
    let client = &mut Client::connect(own).await?;
    let previous = current_cordon(client, broker).await?;
    if previous.as_deref() != Some(ALL) {
        // The marker comes first, so that an interruption cannot leave a cordon that looks like the operator's.
        let mut changes = marker_deletions(state, broker);
        changes.extend([Marker::Cordon { broker, previous }.set()]);
        markers::write(client, changes).await?;
        configs::alter(
            client,
            vec![cordon_change(broker, KeyChange::Set(ALL.to_owned()))],
        )
        .await?;
    }
    Ok(true)
}

/// Restores the cordon that a broker had before a drain, and reports a cordon that stays.
///
/// # Errors
/// Fails if a broker stops responding or rejects the change.
pub async fn restore(client: &mut Client, state: &ClusterState, id: i32) -> Result<(), CliError> {
    let Some(previous) = previous_cordons(state, id).next() else {
        if state.brokers.get(&id).is_some_and(|broker| broker.is_cordoned) {
            eprint(&format!(
                "broker {id} stays cordoned, because no drain set its cordon; to remove it, run \
                 `millrace config set broker:{id} --delete {CORDONED_LOG_DIRS}` or edit its configuration file"
            ));
        }
        return Ok(());
    };
    if let Some(own) = state.conn_config(id) {
        let own = &mut Client::connect(own).await?;
        if current_cordon(own, id).await?.as_deref() == Some(ALL) {
            let change = previous.map_or(KeyChange::Delete, KeyChange::Set);
            configs::alter(own, vec![cordon_change(id, change)]).await?;
        }
    } else if state.brokers.contains_key(&id) {
        eprint(&format!(
            "broker {id} is not responding and stays cordoned; run `millrace broker drain {id} --cancel` \
             when it is back"
        ));
        return Ok(());
    }
    markers::write(client, marker_deletions(state, id)).await
}

/// Returns the changes that delete the marker of a broker's cordon.
pub fn marker_deletions(state: &ClusterState, broker: i32) -> KeyChanges {
    previous_cordons(state, broker)
        .map(|previous| Marker::Cordon { broker, previous }.delete())
        .collect()
}

fn previous_cordons(state: &ClusterState, id: i32) -> impl Iterator<Item = Option<String>> {
    Marker::all(&state.overrides).filter_map(move |marker| match marker {
        Marker::Cordon { broker, previous } if broker == id => Some(previous),
        _ => None,
    })
}

async fn current_cordon(client: &mut Client, id: i32) -> Result<Option<String>, CliError> {
    Ok(configs::broker_overrides(client, id)
        .await?
        .remove(CORDONED_LOG_DIRS))
}

fn cordon_change(id: i32, change: KeyChange) -> AlterConfigsResource {
    configs::for_broker(id, [(CORDONED_LOG_DIRS.to_owned(), change)].into())
}
