//! Logging in by SASL: PLAIN, SCRAM and OAUTHBEARER, at both ends.
//!
//! `server` is the end at which somebody logs in, `login` the one that does it, `fetch` how either gets keys and tokens from
//! elsewhere. What must never be in it: a socket, a frame of any protocol, a decision about what somebody may do.
#![deny(clippy::unwrap_used)]

mod client;
mod credential_store;
mod fetch;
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

pub use client::{ClientExchange, SaslClient};
pub use credential_store::CredentialProvider;
pub use fetch::{FetchFn, FetchResult, FetchTarget};
pub use outcome::{AuthenticatedUser, Refusal, SaslStep};
pub use scram_keys::{derive_credential, generate_salt, scram_keys};
pub use server::SaslServer;
pub use server_exchange::ServerExchange;

/// What is wrong with settings, or with the other end; the text is for people and holds no secret.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct SaslError(pub String);
