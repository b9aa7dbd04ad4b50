//! Logging in at a listener that wants it: what is said, and what the answers mean. Whoever has the connection sends it.
//!
//! What must never be in it: a connection, or a secret in a text.

use std::time::Duration;

use sasl::{ClientExchange, SaslClient};
use wire::messages::{
    SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest, SaslHandshakeResponse,
};
use wire::{ApiVersion, ErrorCode};

/// The version in which tokens follow as requests.
pub const HANDSHAKE_VERSION: ApiVersion = ApiVersion(1);

/// The newest.
pub const AUTHENTICATE_VERSION: ApiVersion = ApiVersion(2);

/// A login that goes on.
#[derive(Debug)]
#[doc(alias = "SaslClientAuthenticator")]
pub struct SaslAuthentication {
    exchange: ClientExchange,
    /// What is to be sent next.
    pub next_request: SaslAuthenticateRequest,
}

/// What an answer leads to.
#[derive(Debug)]
pub enum AuthStep {
    /// More is to be sent.
    Continue(SaslAuthentication),
    /// The login is done, and lasts so long where it does not last for ever.
    Done(Option<Duration>),
}

/// The first question.
pub fn handshake_request(sasl: &SaslClient) -> SaslHandshakeRequest {
    SaslHandshakeRequest {
        mechanism: sasl.mechanism().to_owned(),
    }
}

/// Begins, where the listener takes the mechanism.
///
/// # Errors
/// Why it does not, with the next step; or why there is nothing to log in with.
pub async fn start(
    sasl: &SaslClient,
    response: &SaslHandshakeResponse,
) -> Result<SaslAuthentication, String> {
    let mechanism = sasl.mechanism();
    match response.error_code {
        ErrorCode::NONE => {}
        ErrorCode::UNSUPPORTED_SASL_MECHANISM => {
            return Err(format!(
                "the listener does not support sasl.mechanism {mechanism}; it supports {}",
                response.mechanisms.join(", ")
            ));
        }
        ErrorCode::ILLEGAL_SASL_STATE => {
            return Err(
                "the listener does not use SASL; set security.protocol=SSL or PLAINTEXT, or connect to \
                 a SASL listener"
                    .to_owned(),
            );
        }
        code => return Err(format!("the broker rejected SaslHandshake: {code}")),
    }
    let started = sasl.start().await;
    let (exchange, token) = started.map_err(|error| format!("cannot obtain SASL credentials: {error}"))?;
    Ok(SaslAuthentication {
        exchange,
        next_request: authenticate_request(token),
    })
}

impl SaslAuthentication {
    /// Takes an answer.
    ///
    /// # Errors
    /// Why the login is refused, in the broker's words, or why the broker is not trusted.
    pub fn on_response(mut self, response: &SaslAuthenticateResponse) -> Result<AuthStep, String> {
        if response.error_code.is_error() {
            let reason = response
                .error_message
                .as_deref()
                .filter(|reason| !reason.is_empty());
            let reason = reason.map_or_else(|| response.error_code.to_string(), str::to_owned);
            return Err(format!(
                "the broker rejected the credentials: {reason}; check sasl.mechanism and sasl.jaas.config"
            ));
        }
        let token = self.exchange.evaluate_challenge(&response.auth_bytes);
        Ok(
            match token.map_err(|error| format!("the SASL exchange failed: {error}"))? {
                Some(token) => {
                    self.next_request = authenticate_request(token);
                    AuthStep::Continue(self)
                }
                None => {
                    let lifetime = u64::try_from(response.session_lifetime_ms).unwrap_or_default();
                    AuthStep::Done((0 < lifetime).then(|| Duration::from_millis(lifetime)))
                }
            },
        )
    }
}

fn authenticate_request(token: Vec<u8>) -> SaslAuthenticateRequest {
    SaslAuthenticateRequest {
        auth_bytes: token.into(),
    }
}
