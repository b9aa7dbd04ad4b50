//! Tests of the transaction shard, with a log and partitions that respond on demand.

mod epochs;
mod markers;
