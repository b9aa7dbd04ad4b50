//! The code that talks to a cluster, as a Kafka client does.
//!
//! Each layer imports only from those before it:
//!
//! 1. `timeout`, `connection_config`, `client` (one connection), `errors` and `retry`.
//! 2. `describe`, `topic_requests`, `acls`, `users`, `quotas`, `connections` (one per broker) and `fan_out`
//!    (several brokers at once).
//! 3. Requests that need a specific broker: `temp_topic`, `unavailable`, `sizes`, `offsets`, `end_offsets`,
//!    `fetch`, `producer_id`, `coordinator`, `group_offsets`, `groups`, `share_groups`, `all_groups`, `following`,
//!    `mirrors`, `permissions`, `reassignments`, `takeover` and `transactions`.
//!
//! `controllers`, `controller_set`, `quorum` and `metadata_history` connect directly to controllers. `voters` and
//! `quorum_status` use either route, and `broker_report` gets the status of the controllers through a broker.
//! `options` has the command-line options that say how to connect, and `profiles` stores them under a name.
#![deny(clippy::unwrap_used)]

pub mod acls;
pub mod active_controller;
pub mod advice;
pub mod all_groups;
pub mod broker_report;
pub mod client;
pub mod connected_clients;
pub mod connection_config;
mod connections;
pub mod controller_set;
pub mod controllers;
pub mod coordinator;
pub mod describe;
pub mod diskless;
pub mod end_offsets;
pub mod errors;
pub mod fan_out;
pub mod fetch;
pub mod following;
pub mod group_activity;
pub mod group_offsets;
pub mod groups;
pub mod metadata_history;
pub mod mirrors;
pub mod offsets;
pub mod options;
pub mod permissions;
pub mod policies;
pub mod position_lags;
mod private_apis;
pub mod producer_id;
pub mod profiles;
pub mod quorum;
pub mod quorum_status;
pub mod quotas;
pub mod reassignments;
pub mod recovery;
pub mod repairs;
pub mod restart_lease;
pub mod retry;
pub mod round_trip;
pub mod schema_versions;
pub mod schemas;
pub mod share_groups;
pub mod sizes;
pub mod slow_producers;
pub mod streams_groups;
pub mod takeover;
pub mod temp_topic;
pub mod timeout;
pub mod topic_requests;
pub mod traffic;
pub mod transactions;
pub mod unavailable;
pub mod users;
pub mod voters;

pub use connections::{Cluster, TopicLeaders};
