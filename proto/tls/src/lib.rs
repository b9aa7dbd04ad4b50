//! TLS as `ssl.*` describes it: keys and certificates out of their files, the configurations of both ends of a
//! connection, and whom a certificate stands for.
//!
//! Others hold a [`Tls`]. Behind it `watch` notices replaced files, `source` reads them with the help of `store`, `held` makes
//! configurations of what was read, and `trust` judges the certificates of others during each handshake.
//!
//! What must never be in it: a socket, a decision about what somebody may do, cryptography.
#![deny(clippy::unwrap_used)]

mod error;
mod expiry;
mod held;
mod mapping;
mod own;
mod peer;
mod reason;
mod source;
mod store;
mod subject;
mod suites;
mod tls;
mod trust;
mod watch;

pub use error::TlsError;
pub use expiry::CertificateInfo;
pub use peer::Peer;
pub use reason::describe_error;
pub use tls::Tls;
