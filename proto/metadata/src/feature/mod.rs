//! The features that Millrace serves, the levels it can run with, and what an empty log starts from.
//!
//! Only what is served stands here: a level that promises more than the nodes do must not be finalised.

mod levels;
mod needs;

pub use levels::{
    ELIGIBLE_LEADER_REPLICAS, KRAFT_VERSION, METADATA_VERSION, METADATA_VERSION_MAX, METADATA_VERSION_MIN,
    MILLRACE_VERSION, MIN_IN_SYNC_REPLICAS, Ranges, TRANSACTION_VERSION, bootstrap_records, first_release,
    format_changes, is_supported, level_named, metadata_version_name, range, served, shown, unserved_range,
};
pub use needs::Need;
