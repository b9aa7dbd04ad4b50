//! Inter-broker transaction requests. The coordinator itself is in [`crate::coordinator`].
//!
//! ```text
//!  Produce, TxnOffsetCommit ─► verify ── AddPartitionsToTxn ──► the transaction's coordinator
//!                                                                      │ commit or abort
//!  each partition's leader ◄── WriteTxnMarkers ── markers ◄────────────┘
//! ```
//! If both ends are this broker, nothing is sent over the network.
//!
//! Must not: decide or retry; clients and the coordinator do.

pub mod markers;
pub mod peers;
mod requests;
pub mod verify;
