//! Tiered storage on real brokers, with a directory as the store unless a test injects store faults.

mod cleanup;
mod commands;
pub mod fixture;
mod limits;
mod metrics;
mod reads;
mod replicas;
mod restore;
mod store_faults;
