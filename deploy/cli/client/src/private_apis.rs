//! Calls Millrace's own APIs, also on brokers of releases that lack their keys.

use cli_io::error::ClientError;
use wire::Fallback;

use super::client::Client;

/// Sends a request, or its fallback. Returns `None` if that has no result, as from Apache Kafka. `cause` explains a long wait.
///
/// # Errors
/// The broker supports neither API, or does not respond.
pub async fn call<R: Fallback>(
    client: &mut Client,
    request: &R,
    cause: Option<&(dyn Fn() -> String + Sync)>,
) -> Result<Option<R::Response>, ClientError> {
    match client.call_with_cause(i16::MAX, request, cause).await {
        Ok((_, response)) => return Ok(Some(response)),
        // Nothing has been sent, so a change cannot be applied twice.
        Err(ClientError::UnsupportedApi { .. } | ClientError::NotABroker(_)) => {}
        Err(error) => return Err(error),
    }
    let carrier = request.to_carrier();
    let (_, response) = client.call_with_cause(i16::MAX, &carrier, cause).await?;
    Ok(R::from_carrier(response))
}
