//! APIs that look up a partition's offsets, or move its log start offset.

pub mod delete_records;
pub mod list_offsets;
mod list_remote_offsets;
