//! The broker's data path: client connections, Produce and Fetch, the replica fetchers and the threads of the lanes.
//!
//! This crate is always fully optimised, so it must not contain code that runs rarely. Rust compiles an `async fn` in the
//! crate that awaits it, which is why other crates start these tasks through plain functions.
//!
//! Each folder imports only from those listed before it, and `cargo tidy` checks that.
#![deny(clippy::unwrap_used)]

pub mod lanes;

pub mod replica_fetcher;

pub mod request;

pub mod produce_fetch;

pub mod connections;
