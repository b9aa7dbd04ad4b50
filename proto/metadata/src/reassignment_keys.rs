//! The configuration keys for cordons and replication throttles, shared by brokers, controllers and the CLI.

/// The broker key that lists the directories that get no new replicas.
pub const CORDONED_LOG_DIRS: &str = "cordoned.log.dirs";

/// The start of the cluster-wide keys in which `millrace` commands record their changes.
pub const MARKER_PREFIX: &str = "millrace.reassignment.";

/// Returns the cluster-wide key that is set while a broker is being drained.
#[must_use]
pub fn drain_marker(broker: i32) -> String {
    format!("{MARKER_PREFIX}drain:{broker}")
}

/// The list value that means all directories or all replicas.
pub const ALL: &str = "*";

/// The throttle keys for one side of replication.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ThrottleKeys {
    /// The broker key for the rate, in bytes per second.
    pub rate: &'static str,
    /// The topic key for the throttled replicas, as `partition:broker`.
    pub replicas: &'static str,
}

/// The keys that throttle what a leader sends.
pub const LEADER: ThrottleKeys = ThrottleKeys {
    rate: "leader.replication.throttled.rate",
    replicas: "leader.replication.throttled.replicas",
};

/// The keys that throttle what a follower fetches.
pub const FOLLOWER: ThrottleKeys = ThrottleKeys {
    rate: "follower.replication.throttled.rate",
    replicas: "follower.replication.throttled.replicas",
};
