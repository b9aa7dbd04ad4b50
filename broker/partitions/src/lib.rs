//! A broker's partitions: the code that applies events to their logs, in the order that makes an acknowledgement true.
//!
//! A [`lane::Lane`] takes an [`event::Event`] and puts the work that follows from it into the [`outbox::Outbox`]. The
//! broker drives its lanes with threads, and the simulator drives the same lanes with a seed.
//!
//! ```text
//!  lane ─────────── owns a subset of the partitions; closing: its shutdown
//!   └─ partition ── one partition, with a file for each kind of event
//!       └─ shared ── the state that all lanes share
//!           ├─ partition_handle ── a partition as seen from outside its lane
//!           └─ outbox ── syncs, ISR proposals, fetcher commands, deletions and appends for the write-ahead log
//!               └─ event ── a lane's events and its handle
//!                   ├─ delayed_produce, fetched_data, waiter, cleaning, moves ── pending operations
//!                   └─ dirs ── log directories: locations, checkpoints, failures
//! ```
//!
//! This crate must not know a request or a socket, or depend on hash order.
#![deny(clippy::unwrap_used)]

pub mod cleaning;
mod closing;
pub mod convert;
pub mod delayed_fetch;
pub mod delayed_produce;
mod deleted_logs;
pub mod dirs;
pub mod error_codes;
pub mod event;
pub mod fetched_data;
pub mod fetcher_command;
pub mod idle;
pub mod lane;
pub mod lanes;
pub mod metrics;
pub mod moves;
pub mod mutants;
pub mod observer;
pub mod outages;
pub mod outbox;
mod partition;
pub mod partition_handle;
pub mod recovery;
pub mod remote_status;
pub mod repairs;
pub mod reports;
pub mod settings;
pub mod shared;
pub mod stalled_work;
pub mod sync;
#[cfg(test)]
mod testing;
mod waiter;
pub mod wal_inbox;
mod writeback_delay;

pub use partition::{AppendCost, LocalPartition};
