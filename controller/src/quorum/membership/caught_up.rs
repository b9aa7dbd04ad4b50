//! The leader's view of which followers are caught up (R5.11).

use std::collections::BTreeMap;

use openraft::ServerState;

use crate::quorum::types::{RaftInstant, RaftMetrics, log_end, position};

/// Tracks when each follower was last caught up.
#[derive(Debug, Default)]
pub struct CatchUpTracker {
    /// The log end at the previous update.
    end: u64,
    caught_up_at: BTreeMap<u64, RaftInstant>,
}

impl CatchUpTracker {
    /// Marks every follower that has reached the log end of the previous update as caught up (R5.11).
    pub fn update(&mut self, raft_metrics: &RaftMetrics) {
        if raft_metrics.state != ServerState::Leader {
            *self = Self::default();
            return;
        }
        for (id, matched) in raft_metrics.replication.iter().flatten() {
            if self.end <= position(*matched)
                && let Some(responded_at) = last_response_at(raft_metrics, *id)
            {
                self.caught_up_at.insert(*id, responded_at);
            }
        }
        self.end = log_end(raft_metrics);
    }

    /// Returns the time at which a member was last caught up, if ever.
    pub fn last_caught_up(&self, id: u64) -> Option<RaftInstant> {
        self.caught_up_at.get(&id).copied()
    }
}

/// Returns the time of a follower's last response to this leader.
pub fn last_response_at(raft_metrics: &RaftMetrics, id: u64) -> Option<RaftInstant> {
    let last = raft_metrics.heartbeat.as_ref()?.get(&id)?.as_ref()?;
    Some(**last)
}
