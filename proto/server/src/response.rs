//! Encodes responses.

use tracing::error;
use wire::{ApiVersion, Encoded, Message, RequestHeader, frame};

/// Encodes a response frame. Returns `None` if that fails, and the caller must then close the connection.
pub fn encode<M: Message>(header: &RequestHeader, version: ApiVersion, response: &M) -> Option<Encoded> {
    let encoded = frame::response(header.api_key, version, header.correlation_id, response);
    if let Err(error) = &encoded {
        error!(api = %header.api_key, %version, %error, "cannot encode a response; closing the connection");
    }
    encoded.ok()
}
