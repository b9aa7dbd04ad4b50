//! `millrace ready`: what a node tells its readiness probe. Kubernetes keeps the reason to itself, and the image has no curl.

use std::time::Duration;

use net::http::{self, StatusCode};

use crate::address::Address;
use crate::outcome::Failure;
use crate::terminal::{Style, say, say_json};

const PATIENCE: Duration = Duration::from_secs(10);

/// Prints the node's answer.
///
/// # Errors
/// [`Failure::No`] while it is not ready; why it cannot be asked.
pub async fn run(node: &Address, style: Style) -> Result<(), Failure> {
    let failed = |why: String| {
        Failure::Refused(format!(
            "{node}: {why}; name the metrics.listener of a node that runs"
        ))
    };
    let (status, body) = http::get((&node.host, node.port), "/readyz", PATIENCE)
        .await
        .map_err(failed)?;
    let is_ready = match status {
        StatusCode::OK => true,
        StatusCode::SERVICE_UNAVAILABLE => false,
        other => return Err(failed(format!("it answers {other}"))),
    };
    let said = body.trim_ascii();
    match style {
        Style::Text => say(said),
        Style::Json => {
            say_json(&serde_json::json!({ "ready": is_ready, "reason": (!is_ready).then_some(said) }))
        }
    }
    is_ready.then_some(()).ok_or(Failure::No)
}
