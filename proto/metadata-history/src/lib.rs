//! Views of the metadata log for operators: what changed ([`history`]), why ([`explain`]), and what a feature update
//! or a failure would change ([`what_if`]).
//!
//! This crate is pure. It has no I/O, clocks, randomness, threads, async code or hash order.
#![deny(clippy::unwrap_used)]

pub mod explain;
pub mod history;
pub mod what_if;
