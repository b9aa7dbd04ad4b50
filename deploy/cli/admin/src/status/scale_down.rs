//! Finds blocked scale-downs on Kubernetes. Only the `scale` sidecar of a broker's pod knows about them.

use std::time::Duration;

use cli_io::address::Address;
use findings::snapshot::BrokerView;
use futures::future::join_all;
use net::http::{self, StatusCode};

/// The sidecars' port. The chart sets this variable in its pods.
const PORT_VARIABLE: &str = "MILLRACE_SCALE_PORT";
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

/// Returns one line for each running broker that a scale-down cannot drain.
pub async fn find_blocked(brokers: &[BrokerView]) -> Vec<String> {
    let Some(port) = host::env_var(PORT_VARIABLE).and_then(|text| text.parse().ok()) else {
        return Vec::new();
    };
    let running = brokers.iter().filter(|broker| !broker.fenced);
    join_all(running.map(|broker| query(broker, port)))
        .await
        .into_iter()
        .flatten()
        .collect()
}

/// A sidecar that does not respond is not a problem: it exits before its broker in every restart.
async fn query(broker: &BrokerView, port: u16) -> Option<String> {
    let address: Address = broker.endpoint.parse().ok()?;
    let (status, reason) = http::get((&address.host, port), "/readyz", REQUEST_TIMEOUT)
        .await
        .ok()?;
    (status == StatusCode::SERVICE_UNAVAILABLE).then(|| {
        format!(
            "the scale-down of broker {} is blocked: {}",
            broker.id,
            reason.trim_ascii()
        )
    })
}
