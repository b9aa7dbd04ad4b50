//! Inter-broker transaction requests. The coordinator itself is in [`broker_node::coordinator`].
//!
//! ```text
//!  Produce, TxnOffsetCommit ─► verify ── AddPartitionsToTxn ──► the transaction's coordinator
//!                                                                      │ commit or abort
//!  each partition's leader ◄── WriteTxnMarkers ── markers ◄────────────┘
//! ```
//! If both ends are this broker, nothing is sent over the network.
//!
//! This module must not make decisions or retry. Clients and the coordinator decide and retry.

pub mod markers;
pub mod verify;
