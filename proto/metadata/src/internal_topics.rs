//! The names of the topics that the cluster itself writes.

/// The internal topic of the group coordinator.
pub const GROUP_METADATA_TOPIC: &str = "__consumer_offsets";

/// The internal topic of the transaction coordinator.
pub const TRANSACTION_STATE_TOPIC: &str = "__transaction_state";

/// The internal topic of the share coordinator.
pub const SHARE_STATE_TOPIC: &str = "__share_group_state";

/// The topics in which coordinators keep their state. They can be diskless, but ignore `remote.storage.enable`.
pub const INTERNAL_TOPICS: [&str; 3] = [GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC, SHARE_STATE_TOPIC];

/// The topic of the audit log.
pub const AUDIT_TOPIC: &str = "__millrace_audit";
