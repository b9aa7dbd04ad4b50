//! Browses, searches and tails the records of a topic, with the credentials of the user.
//!
//! `cache` keeps scans between requests; `scan` fetches; `selection` chooses the records; `query` says which are
//! wanted; `payload` formats them for a page, and `export` for a file.

pub mod cache;
pub mod export;
mod json_escapes;
pub mod payload;
pub mod query;
pub mod record;
pub mod scan;
pub mod selection;
