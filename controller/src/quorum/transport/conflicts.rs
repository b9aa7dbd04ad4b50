//! Remembers the controllers that do not belong where they respond: those of another cluster, and processes that share a
//! `node.id`. Each is logged when it appears, and listed in the status for as long as probes find it.
//!
//! This module must not send requests or change the membership.

use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::time::Duration;

use ids::ControllerId;
use openraft::async_runtime::Instant;
use openraft::type_config::TypeConfigExt;

use crate::quorum::types::{RaftInstant, TypeConfig};

/// A conflict that no probe has found for this long is over. Probes repeat within a second.
const EXPIRY: Duration = Duration::from_secs(5);
/// The maximum number of conflicts and of duplicate directories. Peers could otherwise supply any number.
const ENTRIES_MAX: usize = 64;

/// A process that claims a controller ID.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Claimant {
    pub address: String,
    pub directory: String,
}

/// A situation that an operator must resolve. It displays as the warning for the operator.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Conflict {
    /// A controller of another cluster responds at a known address.
    Foreign { address: String, difference: String },
    /// Two processes run with one ID.
    Duplicate {
        id: ControllerId,
        member: Claimant,
        other: Claimant,
    },
    /// A member does not respond, and a process with another directory and another address claims its ID.
    Successor {
        id: ControllerId,
        member: Claimant,
        other: Claimant,
    },
}

impl fmt::Display for Claimant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} with directory {}", self.address, self.directory)
    }
}

impl fmt::Display for Conflict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Foreign { address, difference } => write!(
                f,
                "the controller at {address} belongs to another cluster and is ignored: {difference}. If it \
                 should be in this quorum, restart it on an empty directory, with this quorum's controllers \
                 in its configuration"
            ),
            Self::Duplicate { id, member, other } => write!(
                f,
                "two processes run with the same node.id {id}: the quorum member at {member}, and another at \
                 {other}, which is left out of the quorum. Stop one of them, or start it on an empty \
                 directory with a different node.id"
            ),
            Self::Successor { id, member, other } => write!(
                f,
                "controller {id} does not respond at {member}, and another process with the same node.id runs \
                 at {other}. That process replaces the controller unless the controller returns soon. If this \
                 is a mistake, stop the process"
            ),
        }
    }
}

/// The conflicts that this controller has found.
#[derive(Debug, Default)]
pub struct Conflicts {
    last_seen: BTreeMap<Conflict, RaftInstant>,
    /// The directories that ran at the same time as the member whose ID they claim, oldest first.
    duplicates: VecDeque<String>,
}

impl Conflicts {
    /// Records that a probe found a conflict, and logs it if it is new.
    pub fn record(&mut self, conflict: Conflict) {
        if let Conflict::Duplicate { other, .. } = &conflict
            && !self.is_duplicate(&other.directory)
        {
            if self.duplicates.len() == ENTRIES_MAX {
                self.duplicates.pop_front();
            }
            self.duplicates.push_back(other.directory.clone());
        }
        self.last_seen.retain(|_, at| at.elapsed() < EXPIRY);
        if !self.last_seen.contains_key(&conflict) {
            if self.last_seen.len() >= ENTRIES_MAX {
                return;
            }
            tracing::warn!("{conflict}");
        }
        self.last_seen.insert(conflict, TypeConfig::now());
    }

    /// Returns true if this directory ever ran at the same time as the member whose ID it claims.
    pub fn is_duplicate(&self, directory: &str) -> bool {
        self.duplicates.iter().any(|known| known == directory)
    }

    /// Returns a sentence for each current conflict.
    pub fn warnings(&self) -> Vec<String> {
        let current = self.last_seen.iter().filter(|(_, at)| at.elapsed() < EXPIRY);
        current.map(|(conflict, _)| conflict.to_string()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn warning_ends_with_the_conflict_but_the_duplicate_is_remembered() {
        let claimant = |address: &str, directory: &str| Claimant {
            address: address.into(),
            directory: directory.into(),
        };
        let mut conflicts = Conflicts::default();
        conflicts.record(Conflict::Duplicate {
            id: ControllerId(7),
            member: claimant("one:1", "first"),
            other: claimant("two:2", "second"),
        });
        let [warning] = conflicts.warnings().try_into().unwrap();
        assert!(
            warning.contains("one:1") && warning.contains("two:2"),
            "{warning}"
        );

        tokio::time::advance(EXPIRY).await;

        assert_eq!(conflicts.warnings(), [""; 0]);
        assert!(conflicts.is_duplicate("second"));
        assert!(!conflicts.is_duplicate("first"));
    }
}
