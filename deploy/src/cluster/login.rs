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
pub const HANDSHAKE: ApiVersion = ApiVersion(1);

/// The newest.
pub const AUTHENTICATE: ApiVersion = ApiVersion(2);

/// A login that goes on.
#[derive(Debug)]
pub struct LoggingIn {
    exchange: ClientExchange,
    /// What is to be sent next.
    pub next: SaslAuthenticateRequest,
}

/// What an answer leads to.
#[derive(Debug)]
pub enum Step {
    /// More is to be sent.
    GoOn(LoggingIn),
    /// The login is done, and lasts so long where it does not last for ever.
    Done(Option<Duration>),
}

/// The first question.
pub fn handshake(login: &SaslClient) -> SaslHandshakeRequest {
    SaslHandshakeRequest {
        mechanism: login.mechanism().to_owned(),
    }
}

/// Begins, where the listener takes the mechanism.
///
/// # Errors
/// Why it does not, with the next step; or why there is nothing to log in with.
pub async fn begin(login: &SaslClient, answer: &SaslHandshakeResponse) -> Result<LoggingIn, String> {
    let mechanism = login.mechanism();
    match answer.error_code {
        ErrorCode::NONE => {}
        ErrorCode::UNSUPPORTED_SASL_MECHANISM => {
            return Err(format!(
                "its listener does not take {mechanism} as sasl.mechanism, but {}",
                answer.mechanisms.join(", ")
            ));
        }
        ErrorCode::ILLEGAL_SASL_STATE => {
            return Err(
                "its listener wants no login; use security.protocol=SSL or PLAINTEXT, or name a listener that does"
                    .to_owned(),
            );
        }
        code => return Err(format!("it refused SaslHandshake: {code}")),
    }
    let begun = login.start().await;
    let (exchange, token) = begun.map_err(|error| format!("there is nothing to log in with: {error}"))?;
    Ok(LoggingIn {
        exchange,
        next: request(token),
    })
}

impl LoggingIn {
    /// Takes an answer.
    ///
    /// # Errors
    /// Why the login is refused, in the broker's words, or why the broker is not trusted.
    pub fn answered(mut self, answer: &SaslAuthenticateResponse) -> Result<Step, String> {
        if answer.error_code.is_error() {
            let why = answer.error_message.as_deref().filter(|why| !why.is_empty());
            let why = why.map_or_else(|| answer.error_code.to_string(), str::to_owned);
            return Err(format!(
                "the login was refused: {why}; sasl.mechanism and sasl.jaas.config say who logs in, and how"
            ));
        }
        let token = self.exchange.evaluate_challenge(&answer.auth_bytes);
        Ok(
            match token.map_err(|error| format!("the login failed: {error}"))? {
                Some(token) => {
                    self.next = request(token);
                    Step::GoOn(self)
                }
                None => {
                    let lasts = u64::try_from(answer.session_lifetime_ms).unwrap_or_default();
                    Step::Done((0 < lasts).then(|| Duration::from_millis(lasts)))
                }
            },
        )
    }
}

fn request(token: Vec<u8>) -> SaslAuthenticateRequest {
    SaslAuthenticateRequest {
        auth_bytes: token.into(),
    }
}
