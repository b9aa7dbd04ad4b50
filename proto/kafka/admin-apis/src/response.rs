//! Encodes responses.

use tracing::error;
use wire::{ApiVersion, EncodeError, Encoded, Message, RequestHeader, frame};

/// Encodes a response frame. Returns `None` if that fails, and the caller must then close the connection.
pub fn encode<M: Message>(header: &RequestHeader, version: ApiVersion, response: &M) -> Option<Encoded> {
    let encoded = frame::response(header.api_key, version, header.correlation_id, response);
    encoded
        .inspect_err(|error| log_failure(header, version, error))
        .ok()
}

/// Is not generic, so that it is compiled once instead of once for each API.
fn log_failure(header: &RequestHeader, version: ApiVersion, error: &EncodeError) {
    error!(api = %header.api_key, %version, %error, "cannot encode a response; closing the connection");
}
