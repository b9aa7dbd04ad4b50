//! The APIs of transactions, and the requests between brokers that they need. [`transactions_core`] makes the decisions.
//!
//! ```text
//!  Produce, TxnOffsetCommit ─► verify ── AddPartitionsToTxn ──► the transaction's coordinator
//!                                                                      │ commit or abort
//!  each partition's leader ◄── WriteTxnMarkers ── markers ◄────────────┘
//! ```
//! If both ends are this broker, nothing is sent over the network.
//!
//! This crate must not make decisions or retry. Clients and the coordinator decide and retry.
#![deny(clippy::unwrap_used)]

pub mod handlers;
pub mod markers;
mod peers;
pub mod txn_timeout;
pub mod verify;
