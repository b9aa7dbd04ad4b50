//! Bytes between our own processes: the gRPC contracts, their generated code, and conversions to and from the types of
//! `metadata`.
//!
//! Protobuf types stop at the services that speak them. Never here: decisions, Kafka's wire protocol.
#![deny(clippy::unwrap_used)]

pub mod convert;

/// Generated from `proto/*.proto`, whose comments are the documentation, by the test `generated`.
#[allow(clippy::all, reason = "generated code")]
#[rustfmt::skip]
pub mod v1;

/// What all messages can do: so that who sends one can ask for its size.
pub use prost::Message;
