//! What a broker cannot serve and why, for `millrace status`: outages, failing clients, and work that makes no progress.
#![deny(clippy::unwrap_used)]

pub mod gauges;
pub mod missing_files;
pub mod outages;
pub mod stalls;
