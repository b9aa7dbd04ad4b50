//! Replication: this broker as a follower and a witness of others, and its wishes for the in-sync sets that it leads.
//!
//! Must not: decide. [`broker_core::fetcher`], [`broker_core::witness`] and [`broker_core::proposals`] do.

pub mod alter_partition;
pub mod broker_client;
mod fetcher;
mod fetcher_command;
pub mod fetcher_pool;
mod request;
pub mod witness;

pub use fetcher_command::FetcherCommand;
