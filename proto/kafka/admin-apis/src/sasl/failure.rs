//! Authentication failures: their reasons and the responses for the client.
//!
//! This module must not send the response.

use wire::messages::SaslAuthenticateResponse;
use wire::{Encoded, ErrorCode, RequestHeader};

use crate::response::encode;

/// The maximum number of characters of a client-supplied name to log.
const NAME_CHARS_MAX: usize = 64;

/// A failed authentication.
pub struct AuthFailure {
    /// The response for the client, if any.
    pub response: Option<Box<Encoded>>,
    pub reason: AuthFailureReason,
    /// The user name that the client claimed.
    pub user: Option<String>,
    /// The client ID of the rejected request, or empty.
    pub client_id: String,
    /// Empty if the client has not chosen one.
    pub mechanism: &'static str,
}

/// The reason an authentication failed.
#[derive(Debug, PartialEq, Eq)]
pub enum AuthFailureReason {
    /// The client disconnected, as health probes do.
    Disconnected,
    /// The client used TLS on a plaintext listener.
    UnexpectedTls,
    /// A rejection to report to the operator: a metric label and a description.
    Rejected(&'static str, String),
}

impl AuthFailure {
    /// Creates a failure that sends no response.
    pub fn without_response(reason: AuthFailureReason) -> AuthFailure {
        AuthFailure {
            response: None,
            user: None,
            client_id: String::new(),
            mechanism: "",
            reason,
        }
    }

    /// Creates a rejection that sends `response`, if there is one.
    pub fn rejected(response: Option<Encoded>, reason: &'static str, detail: String) -> AuthFailure {
        AuthFailure {
            response: response.map(Box::new),
            user: None,
            client_id: String::new(),
            mechanism: "",
            reason: AuthFailureReason::Rejected(reason, detail),
        }
    }
}

/// Returns the reason for a client that did not attempt to authenticate.
pub fn not_authenticated(reason: String) -> AuthFailureReason {
    AuthFailureReason::Rejected("no_login", reason)
}

/// Truncates and quotes a client-supplied name for logging.
pub fn truncate_name(name: &str) -> String {
    let start: String = name.chars().take(NAME_CHARS_MAX).collect();
    format!("{start:?}")
}

/// Extracts the response to send.
///
/// # Errors
/// The response could not be built.
pub fn require_response(response: Option<Encoded>) -> Result<Encoded, AuthFailure> {
    response.ok_or(AuthFailure::without_response(AuthFailureReason::Disconnected))
}

/// Builds the final response for a failed authentication. With raw SASL tokens there is no response.
pub fn authentication_failed(
    header: Option<&RequestHeader>,
    client_message: String,
    reason: String,
) -> AuthFailure {
    let refusal = SaslAuthenticateResponse {
        error_code: ErrorCode::SASL_AUTHENTICATION_FAILED,
        error_message: Some(client_message),
        ..Default::default()
    };
    let result = header.and_then(|header| encode(header, header.api_version, &refusal));
    AuthFailure {
        client_id: header
            .and_then(|header| header.client_id.clone())
            .unwrap_or_default(),
        ..AuthFailure::rejected(result, "login", reason)
    }
}
