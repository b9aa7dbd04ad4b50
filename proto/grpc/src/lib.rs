//! The protocol between Millrace processes: the gRPC contracts, their generated code, and conversions to and from the
//! types of `metadata`. [`backup`] is the file that tools write and controllers restore, and [`otlp`] is the
//! format in which Kafka clients push their metrics.
//!
//! Protobuf types do not leave the services that use them.
//!
//! This module must not make decisions, or contain Kafka's wire protocol.
#![deny(clippy::unwrap_used)]

pub mod backup;
pub mod cluster_identity;
pub mod convert;
pub mod encoded_call;
pub mod otlp;

/// Code that the test `generated` builds from `proto/*.proto`. The comments in those files are the documentation.
#[allow(clippy::all, reason = "generated code")]
#[rustfmt::skip]
pub mod v1;

/// The release of this program, as nodes report it.
pub const RELEASE: &str = env!("CARGO_PKG_VERSION");

/// The trait of all messages, re-exported so that a sender can get a message's size.
pub use prost::Message;
