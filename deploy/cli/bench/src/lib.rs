//! The commands that put a cluster under load: `millrace bench` measures its speed, and `millrace drill` its failovers.
#![deny(clippy::unwrap_used)]

pub mod bench;
pub mod drill;
