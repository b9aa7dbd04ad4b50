//! The transaction coordinator: the transactional IDs of one partition of `__transaction_state` (T-13 to T-34).
//!
//! ```text
//!  Empty ─ add ─► Ongoing ─ end ─► Prepare ─ all markers written ─► Complete ─ add ─► Ongoing …
//!                    └─ timeout, or a new producer ─► Prepare(Abort), with a bumped epoch
//! ```
//! A transaction is decided when its Prepare record is committed. No marker is sent before that, and a coordinator that
//! loads such a record sends all markers again.
//!
//! Each record has the complete state of its ID. A request is therefore evaluated against the newest record, even an
//! in-flight one, and gets its response once that record is committed. The end of one transaction and the start of the
//! next share one round of replication. A request that arrives while markers are being written waits for them, whereas
//! Kafka makes the client back off and retry.
//!
//! This crate must not use randomness or read a clock. Only `encoding` and `error_codes` know Kafka's formats and error codes.
#![deny(clippy::unwrap_used)]

mod attempted_starts;
pub mod encoding;
pub mod error_codes;
mod marker_routing;
pub mod mutants;
mod pending_markers;
mod record;
mod request;
mod shard;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
#[cfg(test)]
mod tests;
mod transitions;
mod types;
mod writes;

pub use marker_routing::{MarkerRoutes, is_led_by, route_markers};
pub use record::{EpochBump, NEVER_TIMES_OUT, Record, TransactionMetadata, TxnState};
pub use request::{
    AddMode, AddPartitions, Effect, EndTxn, Event, InitProducerId, MarkerRequest, MarkerResult, Refusal,
    Reply, Request, Settings, TransactionListing, TxnNotice, TxnResponse, TxnTimeout,
};
pub use shard::Shard;
pub use types::{
    ProducerIdAndEpoch, TopicPartition, TransactionVersion, TransactionalId, TxnMarker, TxnResult,
    VerificationToken,
};
