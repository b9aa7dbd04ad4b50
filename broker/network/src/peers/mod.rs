//! Connections to other brokers, and the batching of calls to them.
//!
//! This module must not know why a call is made.

mod address;
pub mod broker_client;
mod connector;
mod departures;
pub mod identity;
pub mod produce;
mod queues;
mod schemas;

pub use connector::Connector;
pub use departures::Departures;
pub use queues::{PeerError, PeerQueues, PeerRequest};
