//! The input and output that all commands share: argument values, configuration files, errors with their exit codes,
//! and the terminal. [`node`] is the command line of the broker and controller programs.
#![deny(clippy::unwrap_used)]

pub mod address;
pub mod command;
pub mod config_files;
pub mod duration;
pub mod error;
pub mod escapes;
pub mod node;
pub mod parse;
pub mod quantity;
pub mod terminal;
pub mod time;
