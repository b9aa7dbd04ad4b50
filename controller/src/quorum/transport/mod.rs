//! The gRPC transport between controllers.
//!
//! `client`, `append_stream` and `server` carry Raft messages, and `peers` checks who sent them. `address_book` stores the
//! addresses of the other controllers, `discovery` refreshes them, and `probe` queries a controller outside of Raft.

pub(super) mod address_book;
pub(super) mod append_stream;
pub(super) mod client;
pub(super) mod discovery;
pub(super) mod peers;
pub(super) mod probe;
pub(super) mod server;
