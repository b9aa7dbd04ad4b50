//! TLS as `ssl.*` describes it: keys and certificates out of their files, the configurations of both ends of a
//! connection, and whom a certificate stands for.
//!
//! Others hold a [`Tls`]. Behind it `watch` notices replaced files, `source` reads them with the help of `store`, `held` makes
//! configurations of what was read, and `trust` judges the certificates of others during each handshake.
//!
//! What must never be in it: a socket, a decision about what somebody may do, cryptography.
#![deny(clippy::unwrap_used)]

mod configs;
mod error;
mod expiry;
mod handshake_error;
mod identity;
mod peer;
mod principal_mapping;
mod reload;
mod source;
mod store;
mod subject;
mod suites;
mod tls;
mod trust;

pub use error::TlsError;
pub use expiry::CertificateInfo;
pub use handshake_error::describe_error;
pub use peer::Peer;
pub use tls::Tls;
