//! SCRAM (RFC 5802) as Kafka implements it: without channel binding, and with extensions after the nonce.
//!
//! This module must not know where credentials come from, or what a rejected client is sent.

mod client;
mod messages;
mod password;
mod server;

pub(crate) use client::ScramClient;
pub(crate) use messages::parse_client_first;
pub(crate) use password::SaltedPasswordCache;
pub(crate) use server::ScramServer;

#[cfg(test)]
mod tests;
