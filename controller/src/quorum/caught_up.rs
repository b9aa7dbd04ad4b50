//! Which followers have everything, as their leader sees it (R5.11).

use std::collections::BTreeMap;

use openraft::ServerState;

use super::types::{Metrics, TypeConfig, position};

/// A moment, on the clock of the consensus library.
pub type Heard = openraft::alias::InstantOf<TypeConfig>;

/// What the leader remembers of its followers from one look to the next.
#[derive(Debug, Default)]
pub struct CaughtUp {
    /// The end of the log at the last look.
    end: u64,
    /// When each last had everything.
    at: BTreeMap<u64, Heard>,
}

impl CaughtUp {
    /// Takes a look: who has everything that was there at the last one has caught up (R5.11).
    pub fn look(&mut self, seen: &Metrics) {
        if seen.state != ServerState::Leader {
            *self = Self::default();
            return;
        }
        for (id, matched) in seen.replication.iter().flatten() {
            if self.end <= position(*matched)
                && let Some(answered) = answered_at(seen, *id)
            {
                self.at.insert(*id, answered);
            }
        }
        self.end = seen.last_log_index.map_or(0, |index| index + 1);
    }

    /// When a member last had everything, if it ever did.
    pub fn last(&self, id: u64) -> Option<Heard> {
        self.at.get(&id).copied()
    }
}

/// When a follower last answered this leader.
pub fn answered_at(seen: &Metrics, id: u64) -> Option<Heard> {
    let last = seen.heartbeat.as_ref()?.get(&id)?.as_ref()?;
    Some(**last)
}
