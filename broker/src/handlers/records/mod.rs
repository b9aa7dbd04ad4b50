//! APIs that write to and read from partitions.

pub mod delete_records;
pub mod fetch;
mod fetch_from_follower;
mod fetch_read;
mod fetch_response;
mod fetch_slice;
mod fetch_throttle;
mod fetch_wait;
pub mod list_offsets;
mod list_remote_offsets;
pub mod offset_for_leader_epoch;
pub mod produce;
mod produce_verification;
mod schema_validation;
