//! Replication: this broker as a follower and a witness of others, and its wishes for the in-sync sets that it leads.
//!
//! Must not: decide. [`broker_core::fetcher`], [`broker_core::witness`] and [`broker_core::proposals`] do.

pub mod fetchers;
pub mod isr;
mod leader;
pub mod link;
mod order;
mod request;
pub mod witness;

pub use order::FetcherCommand;
