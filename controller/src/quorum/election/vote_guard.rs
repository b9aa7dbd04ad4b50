//! Guards a member's vote: tracks its rollback check, and detects when a peer proves that its directory was restored
//! from an older copy.
//!
//! This module must not probe peers, and must not grant a vote in place of openraft: it only withholds votes.

use std::cmp::Ordering;
use std::collections::BTreeSet;

use controller_core::voters::members::{MemberRole, QuorumMembers};
use grpc::v1;
use ids::ControllerId;
use openraft::EntryPayload;
use parking_lot::Mutex;
use tokio::sync::watch;

use super::rollback_check::{LastLogId, RollbackCheck};
use crate::quorum::membership::encoding::decode_members;
use crate::quorum::storage::open::RaftStorage;
use crate::quorum::transport::peers::PeerRegistry;
use crate::quorum::types::{position, raft_id};

/// The log state of the directory at startup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StartupLogState {
    /// The term of its last vote.
    pub term: u64,
    /// The number of entries, including purged ones.
    pub log_end: u64,
}

impl StartupLogState {
    /// Returns a reason if the directory has less than it once acknowledged.
    pub fn rollback_reason(self, acknowledged: &v1::Acknowledged) -> Option<String> {
        let v1::Acknowledged {
            term,
            log_end,
            committed_end,
        } = *acknowledged;
        // A later leader may have truncated entries, but never committed ones.
        let expected = match self.term.cmp(&term) {
            Ordering::Greater => committed_end,
            Ordering::Equal | Ordering::Less => log_end,
        };
        (self.term < term || self.log_end < expected).then(|| {
            format!(
                "the directory was restored from an older copy: its log ends at {} in term {}, but it \
                 had acknowledged {expected} in term {term}",
                self.log_end, self.term
            )
        })
    }
}

impl RaftStorage {
    /// Returns the term and log end stored in the directory.
    pub fn log_state(&self) -> StartupLogState {
        let snapshot = self
            .latest_snapshot
            .as_ref()
            .and_then(|(meta, ..)| meta.last_log_id);
        StartupLogState {
            term: self.store.vote().map_or(0, |vote| vote.leader_id.term),
            log_end: self.store.next_index().max(position(snapshot)),
        }
    }

    /// Returns the directory ID of `me` if it is the sole voter in the newest local membership.
    pub fn sole_voter_directory(&self, me: ControllerId) -> Option<String> {
        let mut voters = self.members();
        voters.retain(|_, member| member.role == MemberRole::Voter);
        let member = voters.remove(&me)?;
        voters.is_empty().then_some(member.directory)
    }

    /// Returns the members in the newest local membership.
    pub fn members(&self) -> QuorumMembers {
        let snapshot = self.latest_snapshot.as_ref();
        let older = snapshot.map(|(meta, ..)| meta.last_membership.membership().clone());
        let entries = self.store.entries().into_iter().rev();
        let newest = entries.into_iter().find_map(|entry| match entry.payload {
            EntryPayload::Membership(membership) => Some(membership),
            EntryPayload::Blank | EntryPayload::Normal(_) => None,
        });
        newest.or(older).as_ref().map(decode_members).unwrap_or_default()
    }

    /// Returns true if the store has no vote and no entries.
    pub fn is_uninitialized(&self) -> bool {
        self.store.is_uninitialized()
    }
}

/// Withholds a member's vote until its directory is known to be current.
pub struct VoteGuard {
    rollback_check: watch::Sender<RollbackCheck>,
    startup_state: StartupLogState,
    /// The peers that have contacted this process. Only a peer's first message is checked against the startup state.
    checked_senders: Mutex<BTreeSet<i32>>,
    /// The reason why this process must exit, set once a rollback is detected.
    rollback_detected: watch::Sender<Option<String>>,
}

impl VoteGuard {
    /// Creates the guard of a starting member.
    pub fn new(peers: &PeerRegistry, storage: &RaftStorage) -> VoteGuard {
        // A member that has acknowledged nothing cannot have been rolled back.
        let rollback_check = if storage.is_uninitialized() {
            RollbackCheck::passed()
        } else {
            let voters = peers.address_book().voters().into_iter().map(raft_id);
            RollbackCheck::with_peers(voters.filter(|id| *id != peers.me()))
                .with_discovery(peers.quorum_config().other_bootstrap_servers().next().is_some())
        };
        VoteGuard {
            rollback_check: watch::Sender::new(rollback_check),
            startup_state: storage.log_state(),
            checked_senders: Mutex::default(),
            rollback_detected: watch::Sender::new(None),
        }
    }

    /// Returns a watch on the rollback check.
    pub fn rollback_check(&self) -> watch::Receiver<RollbackCheck> {
        self.rollback_check.subscribe()
    }

    /// Returns true if a candidate whose log ends at `last` may lead, based on the replies so far.
    pub fn allows(&self, last: Option<LastLogId>) -> bool {
        self.rollback_check.borrow().allows(last)
    }

    /// Updates the rollback check after a probe or a timeout.
    pub fn update(&self, change: impl FnOnce(&mut RollbackCheck)) {
        self.rollback_check.send_modify(change);
    }

    /// Finishes the check, because a leader caught this member up or it became the leader.
    pub fn mark_verified(&self) {
        self.rollback_check.send_if_modified(|rollback_check| {
            let was_pending = !rollback_check.is_finished();
            rollback_check.finish();
            was_pending
        });
    }

    /// Compares the startup state with the acknowledgements that a peer's first message reports for this directory.
    ///
    /// # Errors
    /// The evidence that the directory was rolled back.
    pub fn check_message(&self, message: &v1::Addressed) -> Result<(), String> {
        if !self.checked_senders.lock().insert(message.sender) {
            return Ok(());
        }
        let acknowledged = message.acknowledged.as_ref();
        match acknowledged.and_then(|acknowledged| self.startup_state.rollback_reason(acknowledged)) {
            None => Ok(()),
            Some(reason) => {
                self.rollback_detected.send_replace(Some(reason.clone()));
                Err(reason)
            }
        }
    }

    /// Waits until a rollback is detected, and returns the evidence.
    pub async fn wait_for_rollback(&self) -> String {
        let mut rollback_detected = self.rollback_detected.subscribe();
        // The sender lives as long as `self`.
        let reported = rollback_detected.wait_for(Option::is_some).await;
        reported
            .ok()
            .and_then(|reason| reason.clone())
            .unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ACKNOWLEDGED: v1::Acknowledged = v1::Acknowledged {
        term: 7,
        log_end: 90,
        committed_end: 80,
    };

    fn is_rolled_back(term: u64, log_end: u64) -> bool {
        StartupLogState { term, log_end }
            .rollback_reason(&ACKNOWLEDGED)
            .is_some()
    }

    #[test]
    fn directory_with_less_than_it_acknowledged_is_rolled_back() {
        assert!(is_rolled_back(6, 95), "it had voted in term 7");
        assert!(
            is_rolled_back(7, 89),
            "nobody took entries of term 7 back in term 7"
        );
        assert!(is_rolled_back(9, 79), "what is committed is never taken back");
    }

    #[test]
    fn truncation_by_a_later_leader_is_not_a_rollback() {
        assert!(!is_rolled_back(7, 90));
        assert!(!is_rolled_back(7, 120));
        assert!(!is_rolled_back(8, 80));
    }
}
