//! The schema registry in running brokers. Its rules are tested beside its source.

mod cluster_files;
mod commands;
pub mod fixture;
mod lost_ids;
mod mirrors;
mod records;
mod security;
mod smoke;
mod speed;
mod storage;
pub mod suite;
mod validation;
