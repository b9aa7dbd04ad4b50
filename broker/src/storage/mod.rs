//! The partitions of this broker: lanes that change them, views that read them, threads that sync them.
//!
//! ```text
//!  lane ─────── a thread that owns its share of the partitions; closing: its last act
//!   └─ owned ── one partition, with a file for each subject of what may happen to it
//!       └─ shared ── what all lanes share, and the ways out of them
//!           ├─ hosted ── a partition as everybody but its lane sees it
//!           ├─ lookout ─ sees to the network while one of its threads waits for a disk
//!           └─ sync ──── threads that make logs durable
//!               └─ event ── what a lane is asked, and the way to it
//!                   ├─ ticket, follower, told, cleaning, moves ── those who wait for an answer
//!                   └─ dirs ── log directories: where each log lies, checkpoints, failures
//! ```
//!
//! Imports run down only. Must not: know a request or a socket.

pub mod cleaning;
mod closing;
pub mod delayed_fetch;
pub mod delayed_produce;
pub mod dirs;
pub mod event;
pub mod fetched_data;
pub mod lane;
pub mod moves;
mod partition;
pub mod partition_handle;
pub mod recovery;
mod settings;
pub mod shared;
pub mod stall_watchdog;
pub mod sync;
#[cfg(test)]
mod testing;
#[cfg(test)]
mod tests;
mod waiter;
