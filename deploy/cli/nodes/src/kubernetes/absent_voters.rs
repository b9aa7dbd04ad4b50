//! Removes the voters for which the StatefulSet has no pod, as after a reinstall with fewer replicas. The disruption budget
//! counts pods, so it would allow an eviction that the larger quorum cannot survive.

use std::time::Duration;

use cli_client::connection_config::ConnectionConfig;
use cli_client::controller_set::ControllerQuery;
use cli_client::quorum::Quorum;
use cli_client::retry::{RETRY_BACKOFF, Retry};
use cli_client::voters;
use cli_io::error::CliError;
use cli_io::terminal::eprint;
use grpc::v1::{VoterChange, VoterStatus};

use super::addresses::{parse_pod_name, replicas_of};
use super::api::KubeApi;

const CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// A voter that has responded within this time has a terminating pod, which removes it.
const SILENCE_MS_MIN: i64 = 10_000;

/// Runs for ever. `controllers` reloads the connection settings, because certificates are renewed.
pub async fn watch(
    api: &impl KubeApi,
    set: &str,
    controllers: impl Fn() -> Result<ConnectionConfig, CliError>,
) {
    let mut absent_before = Vec::new();
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        // Without a quorum or the API server nothing can be done, and the probes report both.
        let check =
            async { remove_absent(api, set, ControllerQuery::new(controllers()?), &absent_before).await };
        absent_before = check.await.unwrap_or_default();
    }
}

/// Returns the absent voters, and removes those that were absent before too. One check is not enough, because a new
/// leader has no response from any voter.
async fn remove_absent(
    api: &impl KubeApi,
    set: &str,
    query: ControllerQuery,
    absent_before: &[i32],
) -> Result<Vec<i32>, CliError> {
    let quorum = Quorum::new(&query, &query.run().await)?;
    let replicas = replicas_of(api, set).await?;
    let all = quorum
        .members
        .iter()
        .filter(|(_, status)| status.active)
        .flat_map(|(_, status)| &status.voters);
    let absent: Vec<i32> = all
        .filter(|voter| is_absent(voter, set, replicas))
        .map(|voter| voter.id)
        .collect();
    for id in absent.iter().filter(|id| absent_before.contains(id)) {
        let remove = async || voters::change_via_controllers(&query, VoterChange::Remove, *id, false).await;
        eprint(
            &match voters::retry_change(Retry::every(RETRY_BACKOFF).max_retries(1), remove).await {
                Ok(()) => format!(
                    "removed voter {id}, which has no pod; if its pod returns, run `millrace controller add {id}`"
                ),
                Err(error) => format!("cannot remove voter {id}, which has no pod: {error}"),
            },
        );
    }
    Ok(absent)
}

fn is_absent(voter: &VoterStatus, set: &str, replicas: i32) -> bool {
    let pod = parse_pod_name(voter.address.split('.').next().unwrap_or_default());
    pod.is_ok_and(|(name, ordinal)| name == set && (1..=ordinal).contains(&replicas))
        && voter.last_fetch_ms.is_none_or(|ago| ago > SILENCE_MS_MIN)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_silent_voter_beyond_the_replicas_of_this_set_is_absent() {
        for (pod, last_fetch_ms, replicas, expected) in [
            ("c-3", None, 3, true),
            ("c-4", Some(60_000), 3, true),
            ("c-3", Some(100), 3, false),
            ("c-2", None, 3, false),
            ("other-3", None, 3, false),
            ("c-3", None, 0, false),
        ] {
            let voter = VoterStatus {
                address: format!("{pod}.c.ns.svc:9093"),
                last_fetch_ms,
                ..VoterStatus::default()
            };
            assert_eq!(is_absent(&voter, "c", replicas), expected, "{voter:?}");
        }
    }
}
