//! The progress of one follower, as the leader learns it from fetches (F-29, F-30).

use std::time::Duration;

use ids::{BrokerEpoch, BrokerId, LeaderEpoch, Moment};

use crate::offsets::{LogEnd, LogStart};

/// A follower's state on the leader. Everything is unknown until the follower fetches in the current leader epoch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[doc(alias = "ReplicaState")]
pub struct FollowerProgress {
    /// The follower's log end offset, which is its last fetch offset.
    pub log_end: Option<LogEnd>,
    /// The follower's last reported log start offset.
    pub log_start: Option<LogStart>,
    /// The broker epoch of the last fetch.
    pub broker_epoch: Option<BrokerEpoch>,
    /// The last time at which the follower is known to have had all the records that the leader had.
    last_caught_up_at: Option<Moment>,
    last_fetch: Option<LastFetch>,
    /// The time between the last two fetches, if the follower wrote everything from the first but is behind again.
    catch_up_time: Duration,
}

/// The previous fetch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct LastFetch {
    at: Moment,
    /// The leader's log end offset at that fetch.
    leader_end: LogEnd,
}

/// One follower fetch, as the read path saw it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FollowerFetch {
    /// The leader epoch in which the fetch was read. It is meaningless in any other epoch.
    pub leader_epoch: LeaderEpoch,
    /// `None` in old Fetch versions.
    pub broker_epoch: Option<BrokerEpoch>,
    /// The follower has all records below this offset.
    pub fetch_offset: LogEnd,
    /// The follower's log start offset.
    pub log_start: LogStart,
    /// The leader's log end offset when the fetch was read.
    pub leader_end: LogEnd,
    /// The time when the fetch was read.
    pub at: Moment,
}

/// The reason why a follower fetch does not count as progress (F-5, F-29).
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FollowerRefusal {
    #[error("this broker is not the leader")]
    NotLeader,
    /// The fetch was read in another leader epoch.
    #[error("the fetch was read in leader epoch {given}, but the current leader epoch is {current}")]
    LeaderEpochMismatch {
        current: LeaderEpoch,
        given: LeaderEpoch,
    },
    #[error("broker {0} is not a replica of the partition")]
    NotAReplica(BrokerId),
    /// The fetch comes from an earlier incarnation of the broker.
    #[error("broker epoch {given} is stale; the registered epoch is {current}")]
    StaleBrokerEpoch {
        current: BrokerEpoch,
        given: BrokerEpoch,
    },
}

impl FollowerProgress {
    /// Returns the initial progress of an ISR member. It counts as caught up at `at`, so that it has the full lag time
    /// for its first fetch.
    #[must_use]
    pub fn for_isr_member(at: Moment) -> Self {
        Self {
            last_caught_up_at: Some(at),
            ..Self::default()
        }
    }

    /// Records a fetch (F-29).
    pub fn update_fetch_state(&mut self, fetch: FollowerFetch) {
        self.catch_up_time = Duration::ZERO;
        if fetch.leader_end <= fetch.fetch_offset {
            self.last_caught_up_at = self.last_caught_up_at.max(Some(fetch.at));
        } else if let Some(last) = self.last_fetch
            && last.leader_end <= fetch.fetch_offset
        {
            self.last_caught_up_at = self.last_caught_up_at.max(Some(last.at));
            if self.log_end < Some(fetch.fetch_offset) {
                self.catch_up_time = fetch.at.since(last.at);
            }
        }
        self.log_end = Some(fetch.fetch_offset);
        self.log_start = Some(fetch.log_start);
        self.broker_epoch = fetch.broker_epoch;
        self.last_fetch = Some(LastFetch {
            at: fetch.at,
            leader_end: fetch.leader_end,
        });
    }

    /// Records that the follower's fetch session repeated its last fetch at `at`, without reading the partition.
    pub fn on_idle_fetch(&mut self, leader_end: LogEnd, at: Moment) {
        if let Some(last) = &mut self.last_fetch
            && self.log_end == Some(leader_end)
        {
            *last = LastFetch {
                at: at.max(last.at),
                leader_end,
            };
            self.last_caught_up_at = self.last_caught_up_at.max(Some(at));
        }
    }

    /// Returns the time that a follower which trails the leader by one fetch needed for that fetch, and otherwise zero.
    #[must_use]
    pub fn catch_up_time(&self) -> Duration {
        self.catch_up_time
    }

    /// Resets the caught-up time after the controller removed the follower from the ISR.
    pub fn reset_caught_up(&mut self) {
        self.last_caught_up_at = None;
        self.last_fetch = None;
    }

    /// Returns true if the follower is at the leader's log end offset, or was within the last `lag_max` (F-30).
    #[must_use]
    pub fn is_caught_up(&self, leader_end: LogEnd, lag_max: Duration, now: Moment) -> bool {
        self.log_end == Some(leader_end) || self.last_caught_up_at.is_some_and(|at| now.since(at) <= lag_max)
    }
}
