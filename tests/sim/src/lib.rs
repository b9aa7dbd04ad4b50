//! The simulator: a whole cluster from one seed. Controllers and brokers are the production state machines on a
//! simulated replicated log and simulated disks, in virtual time, over a faulty network, watched by checkers.
//!
//! Must never: hold cluster logic of its own. Processes here execute effects, as the shells do; the logic under test
//! lives in the pure crates.
#![deny(clippy::unwrap_used)]

pub mod broker;
pub mod client;
pub mod consumer_protocol;
pub mod controller;
pub mod corpus;
pub mod coverage;
pub mod digest;
pub mod event_queue;
pub mod invariants;
pub mod message;
pub mod mirror_source;
pub mod mutants;
pub mod network;
pub mod node;
pub mod observation;
pub mod plan;
pub mod quorum;
mod recopy_epochs;
pub mod rng;
pub mod run;
pub mod seed_search;
pub mod setup;
pub mod share_event;
pub mod store;
pub mod streams;
pub mod streams_event;
pub mod world;
