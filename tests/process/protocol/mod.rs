//! The wire protocol and its connections: frames, API versions, connection limits, and conformance with Apache Kafka.

pub mod all_probes;
mod conformance;
pub mod frames;
pub mod hostile;
pub mod malformed;
pub mod private_apis;
mod reserved_connections;
mod resilience;
