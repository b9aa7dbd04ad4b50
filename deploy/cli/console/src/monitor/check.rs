//! Repeats `millrace cluster check` on the metadata and the status that the monitor has. It sends no request.

use std::time::Duration;

use cli_admin::cluster::check::CheckReport;
use cli_admin::status::view::StatusView;
use parking_lot::Mutex;
use tokio::time::sleep;

use super::state::{ClusterState, Monitor, Sampled};

/// A check visits every partition, and its findings change slowly.
const INTERVAL: Duration = Duration::from_secs(5);
const RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// Keeps `latest` current, forever.
pub async fn run(monitor: &Monitor, latest: &Mutex<Sampled<CheckReport>>) {
    loop {
        sleep(RETRY_INTERVAL).await;
        let inputs = current_inputs(&monitor.state.lock());
        match inputs {
            None => {}
            Some(Err(reason)) => latest.lock().update(Err(reason)),
            Some(Ok(status)) => {
                let check = move || {
                    let snapshot = status.snapshot();
                    CheckReport::new(
                        &snapshot,
                        snapshot.metadata.expect("the inputs have the metadata").image,
                    )
                };
                let report = task::run_blocking(check).await;
                latest.lock().update(Ok::<_, String>(report));
                sleep(INTERVAL).await;
            }
        }
    }
}

/// Returns `None` while the first queries are running.
fn current_inputs(state: &ClusterState) -> Option<Result<StatusView, String>> {
    if let Some(error) = state.metadata.error.as_ref().or(state.status.error.as_ref()) {
        return Some(Err(error.clone()));
    }
    let metadata = state.metadata.value.as_ref()?;
    let status = state.status.value.as_ref()?;
    if status.reports.quorum.is_none() {
        return Some(Err("the state of the controllers is unknown".to_owned()));
    }
    // Copying the history would hold the lock for long, and only the brokers' events choose a step.
    Some(Ok(StatusView {
        history: Some((metadata.image.clone(), metadata.events.of_brokers())),
        ..status.clone()
    }))
}
