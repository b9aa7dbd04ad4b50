//! Judges the groups that this broker coordinates, by their events and by their progress across all members.
//!
//! ```text
//!   watcher.rs     samples the groups' offsets
//!   progress.rs    turns the samples of one topic into a trend
//!   problems.rs    finds a group's problems
//!   wording.rs     turns a problem into a finding
//! ```

mod problems;
mod progress;
#[cfg(test)]
mod tests;
mod watcher;
mod wording;

pub use progress::{Rates, Trend};
pub use watcher::GroupWatcher;
