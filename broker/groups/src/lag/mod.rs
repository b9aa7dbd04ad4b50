//! The lag of groups, in records and in seconds.

pub mod consumer_lag;
pub mod record_times;
pub mod series;
mod time_lag;
