//! Whom this end trusts, as Java does it, so that stores that work with Kafka work here. Signatures and chains are the
//! library's to check.
//!
//! What must never be in it: who somebody is, or what he may do.

mod chain;
mod client;
mod hostname;
mod roots;
mod server;

pub(crate) use client::ClientVerifier;
pub(crate) use roots::TrustRoots;
pub(crate) use server::ServerVerifier;
