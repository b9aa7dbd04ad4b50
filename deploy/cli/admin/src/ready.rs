//! `millrace ready`: prints a node's readiness probe response. Kubernetes does not show the reason, and the image has
//! no curl.

use std::time::Duration;

use cli_io::address::Address;
use cli_io::command::CommandFuture;
use cli_io::error::CliError;
use cli_io::terminal::{Style, print, print_json};
use net::http::{self, StatusCode};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// Prints the node's response.
///
/// # Errors
/// Returns [`CliError::Negative`] if the node is not ready. Also fails if the node is unreachable.
pub fn run(node: &Address, style: Style) -> CommandFuture<'_> {
    Box::pin(execute(node, style))
}

async fn execute(node: &Address, style: Style) -> Result<(), CliError> {
    let failed = |reason: String| {
        CliError::Failed(format!(
            "{node}: {reason}; specify the metrics.listener address of a running node"
        ))
    };
    let (status, body) = http::get((&node.host, node.port), "/readyz", REQUEST_TIMEOUT)
        .await
        .map_err(failed)?;
    let is_ready = match status {
        StatusCode::OK => true,
        StatusCode::SERVICE_UNAVAILABLE => false,
        other => return Err(failed(format!("unexpected HTTP status {other}"))),
    };
    let body_text = body.trim_ascii();
    match style {
        Style::Text => print(body_text),
        Style::Json => {
            print_json(&serde_json::json!({ "ready": is_ready, "reason": (!is_ready).then_some(body_text) }))
        }
    }
    is_ready.then_some(()).ok_or(CliError::Negative)
}
