//! Tiered storage. The store is a directory, or MinIO if a test injects store faults.

mod cleanup;
mod commands;
mod faults;
pub mod fixture;
mod limits;
mod metadata_size;
mod metrics;
mod on_directory;
mod on_minio;
pub mod reader;
mod reads;
mod replicas;
mod restore;
mod smoke;
mod store_faults;
pub mod suite;
mod transactions;
mod workload;
