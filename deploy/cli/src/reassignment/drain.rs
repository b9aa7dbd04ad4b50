//! Empties brokers: they are cordoned, so that nothing new comes, everything is moved off, and they are unregistered.
//!
//! Must not: change anything before it is known that the others can hold it all.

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

/// The moves that are still to begin.
///
/// # Errors
/// Why the other brokers cannot hold it all.
pub fn plan_targets(state: &ClusterState, leaving: &[i32]) -> Result<TargetAssignments, CliError> {
    plan::drain(state, leaving).map_err(|reason| CliError::Failed(format!("cannot drain: {reason}")))
}

/// Drains, and unregisters in this order. How many partitions were moved.
///
/// # Errors
/// When it is refused, or the cluster does not answer for long.
pub async fn run(
    conn_config: &ConnectionConfig,
    leaving: &[i32],
    pace: ThrottleArgs,
) -> Result<usize, CliError> {
    let mut executor = ReassignmentExecutor::new(pace);
    let round = async |client: &mut Client, state: ClusterState| {
        let pending = plan_targets(&state, leaving)?;
        // A partition may have been created between the picture and the cordon.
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

/// Gives a drain up: what has moved stays where it is, and the brokers take replicas again.
///
/// # Errors
/// When the cluster does not answer or refuses.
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

/// Closes or opens those of the brokers that run: each takes its own configuration alone. False if all were so already.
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
