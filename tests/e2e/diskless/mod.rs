//! Diskless topics on real brokers, with a directory as the store.

mod config;
mod handover;
mod slow_producer;
mod takeover;
