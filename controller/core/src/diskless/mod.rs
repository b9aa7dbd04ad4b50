//! Diskless partitions: their leaders, and the write-ahead logs. Any broker with an object store can lead such a
//! partition, so its replica list is its leader alone and every election is clean.

pub(crate) mod handovers;
pub mod leaders;
pub(crate) mod wal;
