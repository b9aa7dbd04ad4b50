//! Tiered storage, read with librdkafka. The store is a directory, or MinIO if a test injects store faults.

mod cleanup;
mod commands;
pub mod fixture;
mod limits;
mod metrics;
mod reads;
mod replicas;
mod restore;
mod store_faults;
