//! The controller's shell: it carries out what `controller-core` decides.
//!
//! Reading order: [`node`] (what is started and stopped), [`quorum`] (the replicated log), [`driver`] (the one task
//! around the decisions), [`inbox`] and [`published`] (its two sides), [`services`] (who asks).
//!
//! Never here: a decision about the cluster, Kafka's wire protocol, anything of the broker.
#![deny(clippy::unwrap_used)]

mod announce;
mod claims;
pub mod directory;
pub mod driver;
mod election;
mod frames;
pub mod history;
pub mod inbox;
mod initial;
mod meta_properties;
pub mod metrics;
#[cfg(feature = "mutants")]
pub mod mutants;
pub mod node;
mod opening;
mod pieces;
mod protection;
pub mod published;
pub mod quorum;
pub mod run;
pub mod second_process;
pub mod services;
pub mod settings;
pub mod space;
mod users;
