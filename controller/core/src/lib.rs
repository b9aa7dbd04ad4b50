//! The control plane's decisions: commands become records, or are refused; and the rules by which a controller
//! leads, proposes, answers and steps down, as a step machine.
//!
//! ```text
//!  driver       the machine around the decisions                     feed   what is committed, for whoever follows it
//!  decide       from a command to a decision
//!  features   liveness   leaders   topics   brokers   configs        a folder for each subject, its transcripts inside
//!  access   reassignment   voters
//!  command   refusal   decision   mutations   settings   rules   …   the words that every subject uses
//! ```
//!
//! A line imports from those below it, and a subject from those before it; nothing imports the other way. Reading order:
//! [`command`] and [`refusal`] (the contract), [`settings`], a subject with its transcripts, [`driver`].
//!
//! Pure. Never here: openraft, gRPC types, Kafka's wire, clocks, entropy, threads, async, logging. Time comes in as a
//! [`time::Moment`], entropy as part of a command, and everything that happened is returned.
#![deny(clippy::unwrap_used)]

pub mod command;
pub mod decision;
mod directories;
pub mod election_config;
pub mod mutants;
pub mod mutation_quota;
pub mod refusal;
pub mod requester;
mod rng;
pub mod settings;
pub mod time;

pub mod brokers;
pub mod configs;
pub mod features;
pub mod leaders;
pub mod liveness;
pub mod reassignment;
pub mod security;
pub mod topics;
pub mod voters;

pub mod decide;
pub mod driver;
pub mod feed;
