//! Diskless topics. The store is a directory, or MinIO if a test injects store faults.

mod cleanup;
mod config;
mod costs;
mod exactly_once;
pub mod fixture;
mod goals;
mod handover;
mod packs;
mod providers;
mod recovery;
mod restore;
pub mod scaling;
mod slow_producer;
mod smoke;
mod speed;
mod store_faults;
pub mod suite;
mod takeover;
mod workload;
