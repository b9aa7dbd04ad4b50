//! Streams group APIs (KIP-1071).

mod convert;
mod internal_topics;
pub mod streams_group_describe;
pub mod streams_group_heartbeat;
pub mod topology_description;
