//! The controller's shell: it applies the decisions of `controller-core`.
//!
//! Reading order: [`node`] (startup and shutdown), [`quorum`] (the replicated log), [`driver`] (the task around the
//! decisions), [`inbox`] and [`published`] (its input and output), [`apis`] (the gRPC API).
//!
//! Never here: a decision about the cluster, the Kafka protocol, any broker code.
#![deny(clippy::unwrap_used)]

pub mod apis;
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
mod private_data;
pub mod published;
pub mod quorum;
mod restart_lease;
mod restore;
pub mod run;
mod security;
pub mod settings;
mod snapshot_chunks;
mod startup_recovery;
mod tasks;
