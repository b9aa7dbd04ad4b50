//! Compaction, and logs that move to another directory: rule by rule, as laws, and with an end at every change of the disk.

mod crashes;
mod laws;
mod moving;
mod rules;
mod segments;
#[path = "../support/mod.rs"]
mod support;
mod table;
mod transactions;
