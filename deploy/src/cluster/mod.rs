//! What speaks to a cluster, as any Kafka client does.
//!
//! Imports run down this list: `access` is how brokers are reached, `login` how somebody logs in, `client` one connection, `refusal` what a broker refuses, in words, and `again` how something
//! is asked for again. On them stand `ask`, questions about a cluster, `acls`, those about its rules, and `connections`, one to each broker; on those whatever
//! needs the right broker: `scratch`, `shortage`, `sizes`, `offsets`, `producer_id`, `coordinator`, `committed`, `transactions`. `controllers` goes
//! past the brokers, and so do `quorum` and `past`, the metadata with its history; `voters` goes either way.

pub mod access;
pub mod acls;
pub mod again;
pub mod ask;
pub mod client;
pub mod committed;
mod connections;
pub mod controllers;
pub mod coordinator;
pub mod login;
pub mod offsets;
pub mod past;
pub mod producer_id;
pub mod quorum;
pub mod refusal;
pub mod scratch;
pub mod shortage;
pub mod sizes;
pub mod transactions;
pub mod voters;

pub use connections::{Cluster, TopicLeaders};
