//! The controller's shell: it carries out what `controller-core` decides.
//!
//! Reading order: [`node`] (what is started and stopped), [`quorum`] (the replicated log), [`driver`] (the one task
//! around the decisions), [`inbox`] and [`published`] (its two sides), [`services`] (who asks).
//!
//! Never here: a decision about the cluster, Kafka's wire protocol, anything of the broker.
#![deny(clippy::unwrap_used)]

mod caller_identity;
mod credentials;
pub mod disk_space;
pub mod driver;
pub mod duplicate_id;
mod election;
mod frames;
pub mod history;
pub mod inbox;
mod initial_credentials;
mod log_changes;
mod meta_properties;
pub mod metadata_dir;
pub mod metrics;
#[cfg(feature = "mutants")]
pub mod mutants;
pub mod node;
pub mod published;
pub mod quorum;
pub mod run;
mod security;
pub mod services;
pub mod settings;
mod snapshot_chunks;
mod startup_recovery;
