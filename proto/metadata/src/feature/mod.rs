//! The features that Millrace supports, their levels, and the bootstrap records of a new cluster.
//!
//! Only implemented levels are listed, because a level that promises more than the nodes do must not be finalized.

mod levels;
mod required_level;

pub use levels::{
    ELIGIBLE_LEADER_REPLICAS, GROUP_VERSION, KRAFT_VERSION, METADATA_VERSION, METADATA_VERSION_MAX,
    METADATA_VERSION_MIN, MILLRACE_VERSION, MIN_ISR_CONFIG, SHARE_VERSION, STREAMS_VERSION,
    SupportedFeatures, TRANSACTION_VERSION, bootstrap_records, first_release_features, format_changes,
    format_level, is_supported, metadata_version_name, parse_level, supported_features, supported_range,
};
pub use required_level::RequiredLevel;
