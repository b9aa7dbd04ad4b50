//! Drains brokers: cordons them so that they get no new replicas, moves all replicas off, and unregisters them.
//!
//! This module must not change anything before it is known that the other brokers can hold all replicas.

use metadata::reassignment_keys::{ALL, CORDONED_LOG_DIRS};
use wire::messages::UnregisterBrokerRequest;

use super::cluster_state::ClusterState;
use super::executor::{self, ReassignmentExecutor, ThrottleArgs, reconcile_until_done};
use super::plan::{self, TargetAssignments};
use super::throttles::{self, BROKER_RESOURCE, Throttles};
use crate::cluster::client::Client;
use crate::cluster::connection_config::ConnectionConfig;
use crate::cluster::errors::check_write_error;
use crate::error::CliError;
use crate::terminal::eprint;

/// Returns the reassignments that still have to be started.
///
/// # Errors
/// Explains why the other brokers cannot hold all replicas.
pub fn plan_targets(state: &ClusterState, leaving: &[i32]) -> Result<TargetAssignments, CliError> {
    plan::drain(state, leaving).map_err(|reason| CliError::Failed(format!("cannot drain: {reason}")))
}

/// Drains the brokers and unregisters them in the given order. Returns the number of moved partitions.
///
/// # Errors
/// Fails if the drain is rejected or the cluster stays unresponsive.
pub async fn run(
    conn_config: &ConnectionConfig,
    leaving: &[i32],
    pace: ThrottleArgs,
) -> Result<usize, CliError> {
    let mut executor = ReassignmentExecutor::new(pace);
    let round = async |client: &mut Client, state: ClusterState| {
        let pending = plan_targets(&state, leaving)?;
        // A partition may have been created between the snapshot and the cordon.
        let newly_cordoned = set_cordoned(&state, leaving, true).await?;
        executor::cancel(client, &state, |placement| {
            placement.adding_replicas.iter().any(|id| leaving.contains(id))
        })
        .await?;
        if !executor
            .step(client, &state, pending, |placement| {
                placement.has_replica_on(leaving)
            })
            .await?
            || newly_cordoned
        {
            return Ok(false);
        }
        unregister(client, &state, leaving).await.map(|()| true)
    };
    reconcile_until_done(conn_config, round).await?;
    Ok(executor.moved.len())
}

/// Cancels a drain. Moved replicas stay where they are, and the brokers accept replicas again.
///
/// # Errors
/// Fails if the cluster does not respond or rejects a request.
pub async fn cancel(conn_config: &ConnectionConfig, staying: &[i32]) -> Result<(), CliError> {
    let round = async |client: &mut Client, state: ClusterState| {
        if executor::cancel(client, &state, |placement| {
            placement.removing_replicas.iter().any(|id| staying.contains(id))
        })
        .await?
        {
            return Ok(false);
        }
        Throttles::default().clear(client, &state).await?;
        set_cordoned(&state, staying, false).await?;
        Ok(true)
    };
    reconcile_until_done(conn_config, round).await
}

/// Cordons or uncordons the running brokers, contacting each directly because a broker accepts only its own
/// configuration. Returns false if nothing changed.
async fn set_cordoned(state: &ClusterState, brokers: &[i32], cordoned: bool) -> Result<bool, CliError> {
    let mut changed = false;
    for (id, broker) in state
        .brokers
        .iter()
        .filter(|(id, broker)| brokers.contains(id) && broker.accepts_replicas == cordoned)
    {
        let Some(own) = &broker.conn_config else {
            eprint(&format!(
                "broker {id} is not responding; if it was cordoned, cancel the drain again when it is back"
            ));
            continue;
        };
        let change = throttles::alter_resource(
            BROKER_RESOURCE,
            &id.to_string(),
            [(CORDONED_LOG_DIRS, cordoned.then(|| ALL.to_owned()))],
        );
        throttles::alter(&mut Client::connect(own).await?, vec![change]).await?;
        changed = true;
    }
    Ok(changed)
}

async fn unregister(client: &mut Client, state: &ClusterState, leaving: &[i32]) -> Result<(), CliError> {
    if let Some(topic) = &state.hidden_topic {
        return Err(CliError::Failed(format!(
            "the brokers hold topic {topic}, which the caller cannot describe; a drain needs permission \
             to describe every topic"
        )));
    }
    for broker_id in leaving
        .iter()
        .copied()
        .filter(|id| state.brokers.contains_key(id))
    {
        let (_, response) = client.call(0, &UnregisterBrokerRequest { broker_id }).await?;
        check_write_error(
            response.error_code,
            response.error_message.as_deref(),
            &format!("broker {broker_id}"),
        )?;
    }
    Ok(())
}
