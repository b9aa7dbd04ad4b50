//! This broker's partitions: the lanes that change them, the views that read them, and the threads that sync them.
//!
//! ```text
//!  lane ─────────── owns a subset of the partitions and schedules their events; closing: its shutdown
//!   └─ partition ── one partition, with a file for each kind of event
//!       └─ shared ── the state and output channels that all lanes share
//!           ├─ partition_handle ── a partition as seen from outside its lane
//!           ├─ stall_watchdog ──── keeps other work running while a thread waits for a disk
//!           └─ sync ────────────── threads that make logs durable
//!               └─ event ── a lane's events and its handle
//!                   ├─ delayed_produce, fetched_data, waiter, cleaning, moves ── pending operations
//!                   └─ dirs ── log directories: locations, checkpoints, failures
//! ```
//!
//! Imports only point downwards.
//!
//! This module must not know a request or a socket.

pub mod cleaning;
mod closing;
pub mod delayed_fetch;
pub mod delayed_produce;
mod deleted_logs;
pub mod dirs;
pub mod event;
pub mod fetched_data;
pub mod lane;
pub mod moves;
mod partition;
pub mod partition_handle;
pub mod recovery;
pub mod remote_status;
pub mod settings;
pub mod shared;
pub mod stall_watchdog;
pub mod sync;
#[cfg(test)]
mod testing;
#[cfg(test)]
mod tests;
mod waiter;
pub mod wal_inbox;
