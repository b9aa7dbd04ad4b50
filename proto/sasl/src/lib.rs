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

pub use answer::{Answer, LoggedIn, Refusal};
pub use exchange::Exchange;
pub use fetch::{Fetch, Fetched, Wanted};
pub use keys::{credential, salt, scram_keys};
pub use known::Credentials;
pub use login::{Login, LoginExchange};
pub use server::Server;

/// What is wrong with settings, or with the other end; the text is for people and holds no secret.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct SaslError(pub String);
