//! `millrace produce`, `consume`, `search` and `replay`: a producer, a consumer for every kind of group, and a scan of a topic.
#![deny(clippy::unwrap_used)]

pub mod consume;
pub mod field_filter;
pub mod produce;
pub mod producer;
pub mod range;
mod raw_json;
pub mod replay;
pub mod schema_cache;
mod schema_lookup;
pub mod search;
pub mod subjects;
pub mod text;
