//! The oracle: checks that every delivery guarantee held.
//!
//! It is a pure function over a history of sends and reads, without a clock, threads or IO, so the simulator and tests
//! with real processes share it. Every *acknowledged* record must be readable exactly once, at its offset, with its
//! bytes; all readers see one order per partition; an idempotent producer leaves no gap and no duplicate; a record that
//! was read stays in the log. It must never know how the history came about.
#![deny(clippy::unwrap_used)]

mod check;
mod history;

pub use check::{Anomaly, AnomalyClass, Verdict, check};
pub use history::{History, Outcome, Partition, Read, Reader, Send};

#[cfg(test)]
mod tests;
