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

/// The topic of the schema registry.
pub const SCHEMAS_TOPIC: &str = "_schemas";

/// A topic whose name is reserved, because the cluster creates it and depends on its settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum InternalTopic {
    Offsets,
    Transactions,
    ShareState,
    Audit,
    Schemas,
}

impl InternalTopic {
    pub const ALL: [Self; 5] = [
        Self::Offsets,
        Self::Transactions,
        Self::ShareState,
        Self::Audit,
        Self::Schemas,
    ];

    /// Returns the internal topic with this name.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|topic| topic.name() == name)
    }

    /// Returns the name of the topic.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Offsets => GROUP_METADATA_TOPIC,
            Self::Transactions => TRANSACTION_STATE_TOPIC,
            Self::ShareState => SHARE_STATE_TOPIC,
            Self::Audit => AUDIT_TOPIC,
            Self::Schemas => SCHEMAS_TOPIC,
        }
    }

    /// Returns the error message for a request that adds partitions. Every internal topic keeps its partition count.
    #[must_use]
    pub fn fixed_partitions_message(self) -> String {
        let reason = match self {
            Self::Offsets | Self::Transactions | Self::ShareState => {
                "the coordinators would no longer find their stored state"
            }
            Self::Audit => "the audit log uses only one partition",
            Self::Schemas => {
                "the schema registry keeps its schemas in _schemas, and needs exactly one partition"
            }
        };
        format!(
            "cannot change the partition count of {}: {reason}; leave this topic out",
            self.name()
        )
    }
}
