//! Browses, searches and tails the records of a topic, with the credentials of the user and the scan of `millrace search`.
//!
//! `cache` keeps scans between requests, and `export` formats their records for a file.

pub mod cache;
pub mod export;
