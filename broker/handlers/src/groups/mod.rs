//! Group APIs: coordinators, members and offsets.

pub mod api_error;
pub mod consumer_group_describe;
pub mod consumer_group_heartbeat;
pub mod delete_groups;
pub mod describe_groups;
pub mod find_coordinator;
pub mod group;
pub mod heartbeat;
pub mod join_group;
pub mod leave_group;
pub mod list_groups;
pub mod offset_commit;
pub mod offset_delete;
pub mod offset_fetch;
pub mod rebalance_protocol;
pub mod sync_group;
mod topic_regex;
pub mod txn_offset_commit;
