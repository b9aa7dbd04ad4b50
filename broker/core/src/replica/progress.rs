//! How far one follower is, as its fetches tell the leader (F-29, F-30).

use std::time::Duration;

use ids::{BrokerEpoch, BrokerId, LeaderEpoch, Moment};

use crate::offsets::{LogEnd, LogStart};

/// A follower's state at the leader. Everything is unknown until it fetches under the present leadership.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[doc(alias = "ReplicaState")]
pub struct FollowerProgress {
    /// Where its log ends: the offset it asked for last.
    pub log_end: Option<LogEnd>,
    /// Where its log starts, as it said last.
    pub log_start: Option<LogStart>,
    /// The incarnation that fetched last.
    pub broker_epoch: Option<BrokerEpoch>,
    /// The last time at which it is known to have held everything the leader held then.
    last_caught_up_at: Option<Moment>,
    last_fetch: Option<LastFetch>,
}

/// The fetch before this one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct LastFetch {
    at: Moment,
    /// Where the leader's log ended when it was answered.
    leader_end: LogEnd,
}

/// One fetch of a follower, as the read path saw it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FollowerFetch {
    /// The leadership under which it was read: what was read under another one says nothing of this one.
    pub leader_epoch: LeaderEpoch,
    /// The incarnation that fetches; old versions do not tell.
    pub broker_epoch: Option<BrokerEpoch>,
    /// The offset asked for: everything below is in its log.
    pub fetch_offset: LogEnd,
    /// Where its log starts.
    pub log_start: LogStart,
    /// Where the leader's log ended when the fetch was read.
    pub leader_end: LogEnd,
    /// When it was read.
    pub at: Moment,
}

/// Why a fetch of a follower does not count (F-5, F-29).
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FollowerRefusal {
    /// This broker does not lead.
    #[error("this broker is not the leader")]
    NotLeader,
    /// The fetch was read under another leadership than this.
    #[error("the fetch was read in leader epoch {given}, but the current leader epoch is {current}")]
    LeaderEpochMismatch {
        /// Held.
        current: LeaderEpoch,
        /// As given.
        given: LeaderEpoch,
    },
    /// The broker that fetches holds no replica.
    #[error("broker {0} is not a replica of the partition")]
    NotAReplica(BrokerId),
    /// A former incarnation fetches.
    #[error("broker epoch {given} is stale; the registered epoch is {current}")]
    StaleBrokerEpoch {
        /// Registered.
        current: BrokerEpoch,
        /// As given.
        given: BrokerEpoch,
    },
}

impl FollowerProgress {
    /// A follower that nothing is known of. An in-sync one counts as caught up at `at`, so that it has the whole lag
    /// time to fetch for the first time.
    #[must_use]
    pub fn for_isr_member(at: Moment) -> Self {
        Self {
            last_caught_up_at: Some(at),
            ..Self::default()
        }
    }

    /// Takes in a fetch (F-29).
    pub fn update_fetch_state(&mut self, fetch: FollowerFetch) {
        if fetch.leader_end <= fetch.fetch_offset {
            self.last_caught_up_at = self.last_caught_up_at.max(Some(fetch.at));
        } else if let Some(last) = self.last_fetch
            && last.leader_end <= fetch.fetch_offset
        {
            self.last_caught_up_at = self.last_caught_up_at.max(Some(last.at));
        }
        self.log_end = Some(fetch.fetch_offset);
        self.log_start = Some(fetch.log_start);
        self.broker_epoch = fetch.broker_epoch;
        self.last_fetch = Some(LastFetch {
            at: fetch.at,
            leader_end: fetch.leader_end,
        });
    }

    /// The controller took it out of the in-sync set: it has to show anew that it keeps up.
    pub fn reset_caught_up(&mut self) {
        (self.last_caught_up_at, self.last_fetch) = (None, None);
    }

    /// In sync: at the leader's end, or there within the last `lag_max` (F-30).
    #[must_use]
    pub fn is_caught_up(&self, leader_end: LogEnd, lag_max: Duration, now: Moment) -> bool {
        self.log_end == Some(leader_end) || self.last_caught_up_at.is_some_and(|at| now.since(at) <= lag_max)
    }
}
