//! Tests of the group shard, driven by requests, write outcomes and time.

mod compacted;
mod expiry;
mod failover;
pub(crate) mod fixture;
pub(super) mod images;
mod membership;
mod offsets;
mod stalled_writes;
mod static_members;
mod txn_offsets;
