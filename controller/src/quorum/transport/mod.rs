//! The gRPC transport between controllers.
//!
//! `client` and `server` carry the Raft `messages`, with the `append_` modules and `heartbeat_lease` for entries and
//! heartbeats. `peers` and `joining` check who sent them. `address_book` stores the addresses of the other controllers,
//! `discovery` refreshes them, `probe` queries a controller outside of Raft, and `conflicts` reports those that do not belong.

pub(super) mod address_book;
mod append_client;
mod append_handler;
pub(super) mod append_stream;
pub(super) mod client;
pub(super) mod conflicts;
pub(super) mod discovery;
mod heartbeat_lease;
mod joining;
pub(super) mod messages;
pub(super) mod peers;
pub(super) mod probe;
pub(super) mod server;
