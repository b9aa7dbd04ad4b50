//! SCRAM (RFC 5802) as Kafka speaks it: without channel binding, with extensions behind the nonce.
//!
//! What must never be in it: where credentials come from, what is answered to whom is refused.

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
