//! Repeats `millrace cluster check` on the metadata and the status that the monitor has. It sends no request.

use std::time::Duration;

use cli_admin::cluster::check::report::CheckReport;
use cli_admin::cluster::check::{Inputs, assess};
use cli_client::describe::BrokerView;
use cli_client::quorum_status::QuorumView;
use host::{Clock as _, OsClock};
use metadata::image::Image;
use parking_lot::Mutex;
use tokio::time::sleep;

use super::state::{ClusterState, Monitor, Sampled};

/// A check visits every partition, and its findings change slowly.
const INTERVAL: Duration = Duration::from_secs(5);
const RETRY_INTERVAL: Duration = Duration::from_millis(500);

type OwnedInputs = (Image, Vec<BrokerView>, QuorumView);

/// Keeps `latest` current, forever.
pub async fn run(monitor: &Monitor, latest: &Mutex<Sampled<CheckReport>>) {
    loop {
        sleep(RETRY_INTERVAL).await;
        let inputs = current_inputs(&monitor.state.lock());
        match inputs {
            None => {}
            Some(Err(reason)) => latest.lock().update(Err(reason)),
            Some(Ok((image, brokers, quorum))) => {
                let check = move || {
                    assess(&Inputs {
                        image: &image,
                        brokers: &brokers,
                        quorum: &quorum,
                        now_ms: OsClock::new().wall().0,
                    })
                };
                let report = task::run_blocking(check).await;
                latest.lock().update(Ok::<_, String>(report));
                sleep(INTERVAL).await;
            }
        }
    }
}

/// Returns `None` while the first queries are running.
fn current_inputs(state: &ClusterState) -> Option<Result<OwnedInputs, String>> {
    if let Some(error) = state.metadata.error.as_ref().or(state.status.error.as_ref()) {
        return Some(Err(error.clone()));
    }
    let image = state.image()?.clone();
    let status = state.status.value.as_ref()?;
    Some(match &status.quorum {
        Some(quorum) => Ok((image, status.brokers.clone().unwrap_or_default(), quorum.clone())),
        None => Err("the state of the controllers is unknown".to_owned()),
    })
}
