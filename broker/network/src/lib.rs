//! The broker's sockets, and its connections to other brokers. The connections of clients are in `broker-connections`.
#![deny(clippy::unwrap_used)]

pub mod sockets;

pub mod peers;
