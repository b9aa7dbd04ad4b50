//! Whom this end trusts, as Java does it, so that stores that work with Kafka work here. Signatures and chains are the
//! library's to check.
//!
//! What must never be in it: who somebody is, or what he may do.

mod authorities;
mod chain;
mod client;
mod names;
mod server;

pub(crate) use authorities::TrustRoots;
pub(crate) use client::ClientVerifier;
pub(crate) use server::ServerVerifier;
