//! Compaction, and logs that move to another directory: rule by rule, as laws, and with an end at every change of the disk.

mod crashes;
mod fixture;
mod future_log;
mod properties;
mod rules;
mod segments;
#[path = "../support/mod.rs"]
mod support;
mod transactions;
