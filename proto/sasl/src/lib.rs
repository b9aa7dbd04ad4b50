//! Logging in by SASL: PLAIN, SCRAM and OAUTHBEARER, at both ends.
//!
//! `server` is the end at which somebody logs in, `login` the one that does it, `fetch` how either gets keys and tokens from
//! elsewhere. What must never be in it: a socket, a frame of any protocol, a decision about what somebody may do.
#![deny(clippy::unwrap_used)]

mod answer;
mod bearer;
mod exchange;
mod fetch;
mod keeper;
mod key_set;
mod keys;
mod known;
mod login;
mod plain;
mod scram;
mod server;
mod token_source;
mod tokens;

pub use answer::{AuthenticatedUser, Refusal, SaslStep};
pub use exchange::ServerExchange;
pub use fetch::{FetchFn, FetchResult, FetchTarget};
pub use keys::{derive_credential, generate_salt, scram_keys};
pub use known::CredentialProvider;
pub use login::{ClientExchange, SaslClient};
pub use server::SaslServer;

/// What is wrong with settings, or with the other end; the text is for people and holds no secret.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct SaslError(pub String);
