//! The names of the topics that the cluster itself writes.

/// The topics in which coordinators keep their state. They can be diskless, but ignore `remote.storage.enable`.
pub const INTERNAL_TOPICS: [&str; 3] = ["__consumer_offsets", "__transaction_state", "__share_group_state"];

/// The topic of the audit log.
pub const AUDIT_TOPIC: &str = "__millrace_audit";
