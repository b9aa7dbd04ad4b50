//! What speaks to a cluster, as any Kafka client does.
//!
//! Imports run down this list: `access` is how brokers are reached, `login` how somebody logs in, `client` one connection, `refusal` what a broker refuses, in words, and `again` how something
//! is asked for again. On them stand `ask`, questions about a cluster, `acls`, those about its rules, and `connections`, one to each broker; on those whatever
//! needs the right broker: `scratch`, `shortage`, `sizes`, `offsets`, `producer_id`, `coordinator`, `committed`, `transactions`. `controllers` goes
//! past the brokers, and so do `quorum` and `past`, the metadata with its history; `voters` goes either way.

pub mod acls;
pub mod client;
pub mod connection_config;
mod connections;
pub mod controllers;
pub mod coordinator;
pub mod describe;
pub mod errors;
pub mod group_offsets;
pub mod metadata_history;
pub mod offsets;
pub mod producer_id;
pub mod quorum;
pub mod retry;
pub mod sasl_client;
pub mod sizes;
pub mod temp_topic;
pub mod transactions;
pub mod unavailable;
pub mod voters;

pub use connections::{Cluster, TopicLeaders};
