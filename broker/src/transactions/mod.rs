//! What brokers do for each other's transactions. The coordinator itself is in [`crate::coordinator`].
//!
//! ```text
//!  Produce, TxnOffsetCommit ─► verify ── AddPartitionsToTxn ──► the transaction's coordinator
//!                                                                      │ decided
//!  each partition's leader ◄── WriteTxnMarkers ── markers ◄────────────┘
//! ```
//! Where both ends are this broker nothing is sent. Must not: decide, or try again: clients and the coordinator do.

pub mod markers;
pub mod peers;
mod requests;
pub mod verify;
