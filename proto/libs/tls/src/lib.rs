//! TLS as configured by `ssl.*`: loading keys and certificates, building client and server configurations, and mapping
//! certificates to principals.
//!
//! Other crates hold a [`Tls`]. Inside, `reload` detects replaced files, `source` reads them with `key_store`, `configs`
//! builds the configurations, and `trust` verifies peer certificates in each handshake.
//!
//! This module must not use sockets, make authorization decisions, or implement cryptography.
#![deny(clippy::unwrap_used)]

mod configs;
mod distinguished_name;
mod error;
mod expiry;
mod export;
mod handshake_error;
mod identity;
mod key_exchange;
mod key_store;
mod peer;
mod principal_mapping;
mod reload;
mod self_check;
mod source;
mod suites;
mod tls;
mod trust;

pub use error::TlsError;
pub use expiry::CertificateInfo;
pub use export::inline_stores;
pub use handshake_error::describe_error;
pub use peer::Peer;
pub use self_check::CertificateProblem;
pub use suites::crypto_provider;
pub use tls::Tls;
pub use trust::PresentedCertificate;
