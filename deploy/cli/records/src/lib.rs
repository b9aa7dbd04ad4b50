//! `millrace produce` and `millrace consume`: a producer, and a consumer for every kind of group.
#![deny(clippy::unwrap_used)]

pub mod consume;
pub mod produce;
pub mod schema_cache;
