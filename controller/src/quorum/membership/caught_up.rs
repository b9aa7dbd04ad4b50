//! Which followers have everything, as their leader sees it (R5.11).

use std::collections::BTreeMap;

use openraft::ServerState;

use crate::quorum::types::{RaftMetrics, TypeConfig, position};

/// A moment, on the clock of the consensus library.
pub type RaftInstant = openraft::alias::InstantOf<TypeConfig>;

/// What the leader remembers of its followers from one look to the next.
#[derive(Debug, Default)]
pub struct CatchUpTracker {
    /// The end of the log at the last look.
    end: u64,
    /// When each last had everything.
    caught_up_at: BTreeMap<u64, RaftInstant>,
}

impl CatchUpTracker {
    /// Takes a look: who has everything that was there at the last one has caught up (R5.11).
    pub fn update(&mut self, raft_metrics: &RaftMetrics) {
        if raft_metrics.state != ServerState::Leader {
            *self = Self::default();
            return;
        }
        for (id, matched) in raft_metrics.replication.iter().flatten() {
            if self.end <= position(*matched)
                && let Some(response) = last_response_at(raft_metrics, *id)
            {
                self.caught_up_at.insert(*id, response);
            }
        }
        self.end = raft_metrics.last_log_index.map_or(0, |index| index + 1);
    }

    /// When a member last had everything, if it ever did.
    pub fn last_caught_up(&self, id: u64) -> Option<RaftInstant> {
        self.caught_up_at.get(&id).copied()
    }
}

/// When a follower last answered this leader.
pub fn last_response_at(raft_metrics: &RaftMetrics, id: u64) -> Option<RaftInstant> {
    let last = raft_metrics.heartbeat.as_ref()?.get(&id)?.as_ref()?;
    Some(**last)
}
