//! The schema registry in running brokers. Its rules are tested in `broker/schema-registry`.

mod cluster_files;
mod commands;
mod lost_ids;
mod mirrors;
mod records;
mod security;
mod storage;
mod validation;
