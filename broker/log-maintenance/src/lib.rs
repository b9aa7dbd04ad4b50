//! The work on a broker's logs that no request waits for: compaction, retention, checkpoints, moves between log directories,
//! and closing them at shutdown.
#![deny(clippy::unwrap_used)]

pub mod cleaner;
mod closing;
pub mod housekeeping;
pub mod log_mover;

pub use closing::close_logs;
