//! The broker's session with the active controller, and the metadata that it follows.
//!
//! This crate must not decide. [`broker_core::lifecycle`] and [`broker_core::metadata_loader`] decide.
#![deny(clippy::unwrap_used)]

pub mod coordinator_elections;
pub mod directories;
pub mod events;
pub mod lifecycle_manager;
pub mod metadata_loader;
mod predecessors;
pub mod publisher;
pub mod reports;
pub mod rollback;
