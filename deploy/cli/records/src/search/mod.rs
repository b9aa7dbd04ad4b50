//! Scans the records of a topic, for `millrace search`, `topic analyze` and the console.
//!
//! `query` says which records are wanted; `scan` fetches them; `selection` chooses those of a page; `payload` formats them;
//! `summary` counts them; `command` has the two commands.

pub mod args;
pub mod command;
mod json_escapes;
pub mod payload;
pub mod query;
pub mod record;
pub mod scan;
pub mod selection;
pub mod summary;
