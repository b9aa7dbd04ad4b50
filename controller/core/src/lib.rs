//! The control plane's logic. Commands become records or are rejected, and a state machine decides when the controller
//! leads, proposes, replies and steps down.
//!
//! ```text
//!  driver       the state machine around the decisions               feed   committed metadata for followers
//!  decide       dispatches a command to its subject
//!  features   liveness   leaders   topics   brokers   configs        one folder per subject, with its transcripts
//!  security   reassignment   voters   mirror   rollback   restart   balancer
//!  command   refusal   decision   mutation_quota   settings   …      the types that every subject uses
//! ```
//!
//! Each row imports only from the rows below it, and each subject only from those before it. Reading order: [`command`]
//! and [`refusal`] (the contract), [`settings`], a subject with its transcripts, [`driver`].
//!
//! The crate is pure. Never here: openraft, gRPC types, the Kafka protocol, clocks, entropy, threads, async, logging.
//! Time is passed in as a [`time::Moment`], entropy is part of a command, and all effects are returned.
#![deny(clippy::unwrap_used)]

pub mod command;
pub mod decision;
mod directories;
pub mod diskless;
pub mod election_config;
pub mod mutants;
pub mod mutation_quota;
pub mod refusal;
pub mod requester;
mod rng;
pub mod settings;
pub mod time;

pub mod balancer;
pub mod brokers;
pub mod configs;
pub mod features;
pub mod leaders;
pub mod liveness;
mod losses;
mod mirror;
mod policies;
pub mod reassignment;
mod remote_log;
pub mod restart;
pub mod rollback;
pub mod routine_heartbeat;
mod schema_registry;
pub mod security;
pub mod topics;
pub mod voters;

pub mod decide;
pub mod driver;
pub mod feed;
