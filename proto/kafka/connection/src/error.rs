//! The errors of a connection. Their texts name a client's settings.

use sasl::SaslError;
use wire::messages::SaslHandshakeResponse;
use wire::{CorrelationId, DecodeError, EncodeError, ErrorCode};

/// The reason why a request or an authentication failed.
#[derive(Debug, thiserror::Error)]
pub enum ConnectionError {
    #[error(transparent)]
    Io(#[from] std::io::Error),
    #[error(transparent)]
    Encode(#[from] EncodeError),
    #[error(transparent)]
    Decode(#[from] DecodeError),
    #[error("the response has correlation ID {received}, expected {sent}")]
    WrongCorrelationId {
        sent: CorrelationId,
        received: CorrelationId,
    },
    #[error(transparent)]
    Auth(#[from] AuthError),
}

/// The reason why SASL authentication failed on a working connection.
#[derive(Debug, thiserror::Error)]
pub enum AuthError {
    /// The listener rejected the handshake for this mechanism.
    #[error("{}", describe_handshake(.0, .1))]
    Handshake(&'static str, SaslHandshakeResponse),
    #[error("cannot obtain SASL credentials: {0}")]
    NoCredentials(SaslError),
    #[error("the broker rejected the credentials: {0}; check sasl.mechanism and sasl.jaas.config")]
    Rejected(String),
    #[error("the SASL exchange failed: {0}")]
    InvalidChallenge(SaslError),
}

fn describe_handshake(mechanism: &str, response: &SaslHandshakeResponse) -> String {
    match response.error_code {
        ErrorCode::UNSUPPORTED_SASL_MECHANISM => format!(
            "the listener does not support sasl.mechanism {mechanism}; it supports {}",
            response.mechanisms.join(", ")
        ),
        ErrorCode::ILLEGAL_SASL_STATE => String::from(
            "the listener does not use SASL; set security.protocol=SSL or PLAINTEXT, or connect to a SASL listener",
        ),
        code => format!("the broker rejected SaslHandshake: {code}"),
    }
}
