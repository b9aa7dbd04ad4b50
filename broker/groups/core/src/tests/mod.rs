//! Tests of the group shard, driven by requests, write outcomes and time.

mod compacted;
mod consumer_clients;
mod consumer_epochs;
mod consumer_fixture;
mod consumer_histories;
mod consumer_migration;
mod consumer_offsets;
mod consumer_targets;
mod consumer_writes;
mod events;
mod expiry;
mod failover;
mod membership;
mod offsets;
mod share_groups;
mod share_writes;
mod stalled_writes;
mod static_members;
mod streams_groups;
mod streams_storage;
mod streams_topologies;
mod txn_offsets;
