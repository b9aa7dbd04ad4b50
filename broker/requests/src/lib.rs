//! What the handlers of all APIs have in common: dispatch, decoding, the client's context, authorization and responses.
//!
//! This crate must not decide what an API returns.
#![deny(clippy::unwrap_used)]

mod audited;
pub mod authorization_cache;
pub mod authorize;
pub mod connected_clients;
pub mod context;
mod decode;
pub mod dispatch;
pub mod failed_requests;
mod outcomes;
pub mod partitions;
mod pipelined_errors;
pub mod private_apis;
pub mod produce_window;
pub mod quotas;
pub mod response;
pub mod sender;
pub mod session;
mod traffic;
