//! The simulator: a whole cluster from one seed. The shipped brokers and the controllers' state machines run on
//! simulated disks and a simulated replicated log, in virtual time, over a faulty network, watched by checkers.
//!
//! This crate must not hold cluster logic of its own.
#![deny(clippy::unwrap_used)]

pub mod arguments;
pub mod assertions;
pub mod broker;
pub mod client;
pub mod cluster_check;
pub mod consumer_protocol;
pub mod controller;
mod controller_api;
pub mod corpus;
pub mod coverage;
pub mod digest;
pub mod event_queue;
mod executor;
mod frames;
pub mod invariants;
pub mod message;
pub mod mirror_source;
mod mounts;
pub mod mutants;
mod named_enum;
pub mod network;
pub mod node;
pub mod observation;
pub mod pattern;
pub mod plan;
mod ports;
pub mod quorum;
mod recopy_epochs;
pub mod rng;
pub mod run;
pub mod seed_search;
mod segment_files;
pub mod setup;
pub mod share_event;
pub mod store;
pub mod streams;
pub mod streams_event;
pub mod timeline;
pub mod watch;
pub mod world;
