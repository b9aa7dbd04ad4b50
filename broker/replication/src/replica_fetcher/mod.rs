//! This broker as a follower: one fetcher task for each leader.
//!
//! This module must not make decisions. [`broker_core::replica_fetcher`] makes them.

mod fetcher;
mod fetcher_pool;
mod request;

pub use fetcher_pool::start;
