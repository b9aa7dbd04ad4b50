//! Diskless topics on real brokers, with a directory as the store unless a test injects store faults.

mod cleanup;
mod config;
mod fixture;
mod packs;
mod restore;
mod store_faults;
mod takeover;
