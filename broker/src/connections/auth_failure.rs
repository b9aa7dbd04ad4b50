//! Why somebody does not get in, and what he is told of it.
//!
//! Must not: send it.

use wire::messages::SaslAuthenticateResponse;
use wire::{ErrorCode, RequestHeader};

use crate::handlers::response::{HandlerResult, respond};
use crate::net::response::Response;

/// How much of a name that somebody gives himself is told.
const NAME_CHARS_MAX: usize = 64;

/// Somebody does not get in.
pub struct AuthFailure {
    /// What he is told, if anything.
    pub response: Option<Response>,
    pub reason: AuthFailureReason,
}

/// Why somebody does not get in.
#[derive(Debug, PartialEq, Eq)]
pub enum AuthFailureReason {
    /// He went, as probes do.
    Disconnected,
    /// He speaks TLS where it is not spoken.
    UnexpectedTls,
    /// Something that the operator may want to know: in a word, and in a sentence.
    Rejected(&'static str, String),
}

impl AuthFailure {
    /// He is told nothing.
    pub fn without_response(reason: AuthFailureReason) -> AuthFailure {
        AuthFailure {
            response: None,
            reason,
        }
    }

    /// He is told so much, if there is an answer.
    pub fn rejected(result: HandlerResult, reason: &'static str, detail: String) -> AuthFailure {
        let result = match result {
            HandlerResult::Send(response) => Some(response),
            HandlerResult::NoResponse | HandlerResult::Close => None,
        };
        AuthFailure {
            response: result,
            reason: AuthFailureReason::Rejected(reason, detail),
        }
    }
}

/// He does not even try to log in.
pub fn not_authenticated(reason: String) -> AuthFailureReason {
    AuthFailureReason::Rejected("no_login", reason)
}

/// A name as somebody gives it, fit to be read by people.
pub fn truncate_name(name: &str) -> String {
    let start: String = name.chars().take(NAME_CHARS_MAX).collect();
    format!("{start:?}")
}

/// An answer that can be written.
///
/// # Errors
/// One that cannot.
pub fn require_response(result: HandlerResult) -> Result<Response, AuthFailure> {
    match result {
        HandlerResult::Send(response) => Ok(response),
        HandlerResult::NoResponse | HandlerResult::Close => {
            Err(AuthFailure::without_response(AuthFailureReason::Disconnected))
        }
    }
}

/// The last answer to somebody whose login failed. With raw tokens there is none.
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
    let result = header.map_or(HandlerResult::Close, |header| {
        respond(header, header.api_version, &refusal)
    });
    AuthFailure::rejected(result, "login", reason)
}
