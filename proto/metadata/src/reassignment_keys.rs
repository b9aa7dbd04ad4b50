//! The configuration keys for cordons and replication throttles, shared by brokers, controllers and the CLI.

/// The broker key that lists the directories that get no new replicas.
pub const CORDONED_LOG_DIRS: &str = "cordoned.log.dirs";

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
