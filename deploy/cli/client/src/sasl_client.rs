//! Client side of SASL authentication: builds the requests and interprets the responses. The owner of the connection
//! sends them.
//!
//! This module must not hold a connection, or put a secret in a message.

use std::time::Duration;

use sasl::{ClientExchange, SaslClient};
use wire::messages::{
    SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest, SaslHandshakeResponse,
};
use wire::{ApiVersion, ErrorCode};

/// The first handshake version in which tokens are sent as SaslAuthenticate requests.
pub const HANDSHAKE_VERSION: ApiVersion = ApiVersion(1);

/// The latest SaslAuthenticate version.
pub const AUTHENTICATE_VERSION: ApiVersion = ApiVersion(2);

/// A SASL authentication in progress.
#[derive(Debug)]
#[doc(alias = "SaslClientAuthenticator")]
pub struct SaslAuthentication {
    exchange: ClientExchange,
    pub next_request: SaslAuthenticateRequest,
}

/// The result of processing a SaslAuthenticate response.
#[derive(Debug)]
pub enum AuthStep {
    /// The exchange needs another request.
    Continue(SaslAuthentication),
    /// Authentication succeeded. Holds the session lifetime, if it is limited.
    Done(Option<Duration>),
}

/// Builds the SaslHandshake request that opens the exchange.
pub fn handshake_request(sasl: &SaslClient) -> SaslHandshakeRequest {
    SaslHandshakeRequest {
        mechanism: sasl.mechanism().to_owned(),
    }
}

/// Starts the exchange if the listener supports the mechanism.
///
/// # Errors
/// Returns the reason and the next step if the listener rejects the handshake, or the reason if no credentials are
/// available.
pub async fn start(
    sasl: &SaslClient,
    host: &str,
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
    let started = sasl.start(host).await;
    let (exchange, token) = started.map_err(|error| format!("cannot obtain SASL credentials: {error}"))?;
    Ok(SaslAuthentication {
        exchange,
        next_request: authenticate_request(token),
    })
}

impl SaslAuthentication {
    /// Processes a SaslAuthenticate response.
    ///
    /// # Errors
    /// Returns the broker's message if it rejects the credentials, or the reason if the broker cannot be trusted.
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
                    AuthStep::Done((lifetime > 0).then(|| Duration::from_millis(lifetime)))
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
