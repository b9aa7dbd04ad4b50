//! Tests of compaction and log moves: individual rules, properties, and crashes at every disk change.

mod consumer_read;
mod crashes;
pub mod fixture;
mod future_log;
mod properties;
mod rules;
mod segments;
mod transactions;
