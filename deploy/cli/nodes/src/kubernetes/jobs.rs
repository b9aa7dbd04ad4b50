//! The steps of the chart's Jobs: validating configuration keys, waiting for the brokers, and rebalancing.

use std::time::Duration;

use cli_admin::partition::balance::{self, BalanceArgs};
use cli_admin::reassignment::cluster_state::ClusterState;
use cli_admin::reassignment::plan::{PlanScope, TargetAssignments};
use cli_admin::reassignment::proposal;
use cli_client::client::Client;
use cli_client::options::BootstrapArgs;
use cli_client::retry::Retry;
use cli_client::schemas::Registry;
use cli_io::error::CliError;
use cli_io::terminal::{Style, print, print_json};
use config::{ConfigErrorKind, NodeConfig};

const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// The service that a Job needs from every broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AwaitedService {
    Kafka,
    /// Kafka's protocol and the schema registry, which a rollout turns on one broker at a time.
    SchemaRegistry,
}

/// Rejects unknown keys and invalid values. Placeholders, missing keys and conflicts are left to the node, because they
/// depend on the files and variables of its pod.
pub fn check_keys(keys: &[(String, String)]) -> Result<(), CliError> {
    let literal: Vec<_> = keys
        .iter()
        .filter(|(_, value)| !value.contains("${"))
        .cloned()
        .collect();
    let mut errors = NodeConfig::resolve(None, &[], &literal).err().unwrap_or_default();
    errors.retain(|error| !matches!(error.kind, ConfigErrorKind::Missing | ConfigErrorKind::Conflict));
    if errors.is_empty() {
        Ok(())
    } else {
        Err(CliError::Usage(errors.iter().map(ToString::to_string).collect()))
    }
}

/// Waits until the brokers with IDs below `count` respond, so that new replicas are spread over all of them.
pub async fn wait_for_brokers(
    at: &BootstrapArgs,
    count: i32,
    service: AwaitedService,
) -> Result<(), CliError> {
    let mut retry = Retry::every(POLL_INTERVAL);
    loop {
        let reason = match check_brokers(at, count, service).await {
            Ok(()) => return Ok(()),
            Err(error @ CliError::Usage(_)) => return Err(error),
            Err(error) => error.to_string(),
        };
        retry.backoff_with_reason(async || reason).await;
    }
}

async fn check_brokers(at: &BootstrapArgs, count: i32, service: AwaitedService) -> Result<(), CliError> {
    let state = fetch_state(at).await?;
    for id in 0..count {
        let conn_config = state
            .brokers
            .get(&id)
            .and_then(|broker| broker.conn_config.as_ref());
        let conn_config =
            conn_config.ok_or_else(|| CliError::Failed(format!("broker {id} is not serving")))?;
        if service == AwaitedService::SchemaRegistry
            && !Registry(&mut Client::connect(conn_config).await?)
                .is_enabled()
                .await?
        {
            return Err(CliError::Failed(format!(
                "broker {id} does not serve the schema registry yet"
            )));
        }
    }
    Ok(())
}

/// Balances the partitions if a broker is nearly empty. The Job also runs after other changes, such as a new image,
/// which must not move data.
pub async fn rebalance(args: &BalanceArgs, style: Style) -> Result<(), CliError> {
    let state = fetch_state(&args.bootstrap).await?;
    let open = state
        .brokers
        .iter()
        .filter(|(_, broker)| broker.accepts_replicas && !broker.is_ephemeral);
    // A replica that is still being copied does not count, so that an interrupted Job continues.
    let replicas_on = |id| {
        let all = state.partitions.values();
        all.filter(|placement| {
            !placement.is_diskless && placement.target.contains(id) && !placement.adding_replicas.contains(id)
        })
        .count()
    };
    if has_underloaded(&open.map(|(id, _)| replicas_on(id)).collect::<Vec<_>>()) {
        return balance::run(args, style).await;
    }
    match style {
        Style::Json => print_json(&proposal::json(
            &state,
            &TargetAssignments::new(),
            PlanScope::Targets,
            false,
        )),
        Style::Text => {
            print("every broker has at least half the average number of replicas; nothing was moved")
        }
    }
    Ok(())
}

fn has_underloaded(replica_counts: &[usize]) -> bool {
    let total: usize = replica_counts.iter().sum();
    replica_counts
        .iter()
        .any(|count| 2 * count * replica_counts.len() < total)
}

async fn fetch_state(at: &BootstrapArgs) -> Result<ClusterState, CliError> {
    ClusterState::fetch(&mut Client::connect(&at.conn_config()?).await?).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_nearly_empty_broker_causes_a_rebalance() {
        assert!(has_underloaded(&[12, 12, 12, 1]));
        assert!(!has_underloaded(&[12, 10, 8, 6]));
        assert!(!has_underloaded(&[0, 0, 0]));
    }

    #[test]
    fn misspelt_keys_and_invalid_values_are_rejected_but_placeholders_are_not() {
        let check = |key: &str, value: &str| {
            let keys = [("process.roles", "broker"), ("node.id", "0"), (key, value)];
            check_keys(&keys.map(|(key, value)| (key.to_owned(), value.to_owned())))
                .map_err(|error| error.to_string())
        };
        assert!(
            check("log.retention.hourz", "1")
                .unwrap_err()
                .contains("log.retention.hours")
        );
        assert!(check("log.retention.hours", "soon").is_err());
        assert_eq!(check("log.retention.hours", "${env:HOURS}"), Ok(()));
    }
}
