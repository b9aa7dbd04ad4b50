//! Reports whether the quorum can rely on this member, so that any other member may fail or lose its disk.
//!
//! This module must not use the role that openraft reports. A member on a new disk first replays old memberships, in
//! which its ID was a voter with another directory.

use std::time::Duration;

use controller_core::command::VoterHealth;
use openraft::ServerState;
use openraft::async_runtime::{Instant, WatchReceiver};
use openraft::type_config::TypeConfigExt;

use super::raft_node::RaftNode;
use super::types::{StoredMembership, TypeConfig, raft_id};

/// A follower that has not been caught up for this long is behind. Leaders send several heartbeats a second.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(3);

/// The reason why a member is not ready.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NotReadyReason {
    /// No committed membership lists this directory as a full voter.
    NotVoter,
    /// The member lacks committed entries.
    NotCaughtUp,
}

impl RaftNode {
    /// Returns the reason why the quorum cannot rely on this member, if there is one.
    pub fn not_ready_reason(&self) -> Option<NotReadyReason> {
        let metrics = self.raft.metrics();
        let raft_metrics = metrics.borrow_watched();
        let votes = |stored| is_voter_in(stored, self.peers.me(), self.peers.directory());
        if !(votes(&raft_metrics.committed_membership_config) && votes(&raft_metrics.membership_config)) {
            return Some(NotReadyReason::NotVoter);
        }
        let timeout = CATCH_UP_TIMEOUT + self.replication_allowance();
        let is_caught_up = self
            .last_caught_up
            .lock()
            .is_some_and(|at| at.elapsed() < timeout);
        (raft_metrics.state != ServerState::Leader && !is_caught_up).then_some(NotReadyReason::NotCaughtUp)
    }

    /// Returns the voters, and on the leader also which of them the quorum can rely on.
    pub fn voter_health(&self) -> VoterHealth {
        let members = self.member_statuses();
        let timeout = CATCH_UP_TIMEOUT + self.replication_allowance();
        let metrics = self.raft.metrics();
        let raft_metrics = metrics.borrow_watched();
        let voters = || members.iter().filter(|member| member.is_voter);
        let available = voters().filter(|member| {
            self.is_responsive(&raft_metrics, raft_id(member.id))
                && member.progress.caught_up_ago.is_some_and(|ago| ago < timeout)
        });
        let [current, committed] = [
            &raft_metrics.membership_config,
            &raft_metrics.committed_membership_config,
        ]
        .map(|stored| stored.membership().get_joint_config());
        VoterHealth {
            voters: voters().map(|member| member.id).collect(),
            available: available.map(|member| member.id).collect(),
            is_changing: current != committed || current.len() > 1,
        }
    }

    /// Records that this member has everything that its leader has committed.
    pub(super) fn record_caught_up(&self) {
        *self.last_caught_up.lock() = Some(TypeConfig::now());
    }
}

/// Returns true if the directory is in every voter set. In a joint configuration both sets need a majority, so a member
/// of only the new set cannot replace a failed voter.
fn is_voter_in(stored: &StoredMembership, id: u64, directory: &str) -> bool {
    let membership = stored.membership();
    membership
        .get_node(&id)
        .is_some_and(|peer| peer.directory == directory)
        && membership
            .get_joint_config()
            .iter()
            .all(|voters| voters.contains(&id))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use openraft::Membership;

    use super::*;
    use crate::quorum::types::Peer;

    fn membership(voters: &[&[u64]]) -> StoredMembership {
        let peer = |id| Peer {
            address: String::new(),
            directory: format!("disk-{id}"),
        };
        let nodes: BTreeMap<u64, Peer> = (1..=3).map(|id| (id, peer(id))).collect();
        let voters = voters.iter().map(|ids| ids.iter().copied().collect()).collect();
        StoredMembership::new(None, Membership::new(voters, nodes).unwrap())
    }

    #[test]
    fn new_disk_is_a_voter_only_after_the_joint_config_ends() {
        assert!(!is_voter_in(&StoredMembership::default(), 3, "disk-3"));
        assert!(
            !is_voter_in(&membership(&[&[1, 2, 3]]), 3, "new"),
            "that was another disk"
        );
        for on_the_way in [membership(&[&[1, 2]]), membership(&[&[1, 2], &[1, 2, 3]])] {
            assert!(!is_voter_in(&on_the_way, 3, "disk-3"));
            assert!(is_voter_in(&on_the_way, 2, "disk-2"));
        }
        assert!(is_voter_in(&membership(&[&[1, 2, 3]]), 3, "disk-3"));
    }
}
