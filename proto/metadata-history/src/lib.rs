//! Views of the metadata log for operators: what changed ([`history`]), when it last did ([`events`]), and what a feature update
//! or a failure would change ([`what_if`]).
//!
//! This crate is pure. It has no I/O, clocks, randomness, threads, async code or hash order.
#![deny(clippy::unwrap_used)]

pub mod events;
pub mod history;
pub mod what_if;
