//! The names of the topics in which coordinators keep their state.

/// The topics that the cluster itself writes. They can be diskless, but ignore `remote.storage.enable`.
pub const INTERNAL_TOPICS: [&str; 3] = ["__consumer_offsets", "__transaction_state", "__share_group_state"];
