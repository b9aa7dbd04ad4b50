//! Diskless topics, read with librdkafka. The store is a directory, or MinIO if a test injects store faults.

mod cleanup;
mod config;
mod packs;
mod providers;
mod restore;
mod store_faults;
mod takeover;
