//! SASL authentication with PLAIN, SCRAM, OAUTHBEARER and GSSAPI, for both sides.
//!
//! `server` and `client` are the two sides, and `url_fetch` is the interface through which they get keys and tokens.
//!
//! This module must not use sockets, know any protocol's framing, or make authorization decisions.
#![deny(clippy::unwrap_used)]

mod client;
mod credential_store;
mod delegation_token;
mod gssapi;
mod jwks;
mod jwks_refresh;
mod jwt;
mod oauthbearer;
mod outcome;
mod plain;
mod scram;
mod scram_keys;
mod server;
mod server_exchange;
mod token_source;
mod url_fetch;

pub use client::{ClientExchange, SaslClient};
pub use credential_store::CredentialProvider;
pub use delegation_token::{token_fingerprint, token_hmac};
pub use outcome::{AuthenticatedUser, Refusal, SaslStep};
pub use scram_keys::{derive_credential, generate_salt, salted_password, scram_keys};
pub use server::SaslServer;
pub use server_exchange::ServerExchange;
pub use url_fetch::{FetchFn, FetchResult, FetchTarget};

/// An error in the settings or from the peer. The text is human-readable and contains no secret.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct SaslError(pub String);

impl From<gssapi::GssError> for SaslError {
    fn from(error: gssapi::GssError) -> Self {
        Self(error.to_string())
    }
}
