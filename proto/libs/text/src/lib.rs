//! Formats values for people to read, and keeps text that a client chose from acting on a terminal or a shell.
#![deny(clippy::unwrap_used)]

pub mod amounts;
pub mod escape;
pub mod list;
pub mod shell;
pub mod times;
