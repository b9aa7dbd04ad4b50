//! Reads given offsets of one partition, for commands that copy or compare records.

pub mod batches;
pub mod lookup;
pub mod records;
