//! The keys that say where replicas may move, and how fast. Brokers, controllers and the command line share them.

/// Of one broker: which of its directories get no new replicas.
pub const CORDONED_LOG_DIRS: &str = "cordoned.log.dirs";

/// In place of a list: every directory, or every replica.
pub const ALL: &str = "*";

/// The keys of one end of a copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ThrottleKeys {
    /// Of brokers: bytes a second.
    pub rate: &'static str,
    /// Of topics: for whom it holds, as `partition:broker`.
    pub replicas: &'static str,
}

/// What a leader sends.
pub const LEADER: ThrottleKeys = ThrottleKeys {
    rate: "leader.replication.throttled.rate",
    replicas: "leader.replication.throttled.replicas",
};

/// What a follower fetches.
pub const FOLLOWER: ThrottleKeys = ThrottleKeys {
    rate: "follower.replication.throttled.rate",
    replicas: "follower.replication.throttled.replicas",
};
