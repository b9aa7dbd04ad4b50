//! Startup check for a data directory restored from an older copy: the controller compares its log with its peers'
//! before it trusts it. A restored directory looks intact, and only the peers know what was committed since.
//!
//! This module must not know how peers are probed, or read a clock.

use std::collections::BTreeMap;

/// The term and index of a log's last entry. The greater value is the newer log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LastLogId(pub u64, pub u64);

/// The condition that the check is waiting for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum WaitPhase {
    /// Every peer must report its log end.
    AllPeers,
    /// Of the peers that responded, the one with the newest log must lead.
    NewestLog,
    /// Only a majority must respond.
    MajorityOnly,
}

/// The state that a peer reports.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PeerLogState {
    /// The end of the peer's log, if it is a voter and has any entry.
    pub last: Option<LastLogId>,
    /// True if the peer leads a live majority.
    pub is_leader: bool,
}

/// The state of a member's rollback check.
#[derive(Clone, Debug)]
pub struct RollbackCheck {
    /// Each peer's reply to the latest probe.
    peers: BTreeMap<u64, Option<PeerLogState>>,
    phase: WaitPhase,
    /// The log lists no other voter, but the bootstrap servers may know some.
    needs_discovery: bool,
    /// The end of the peer log that `peers` came from, if it did not come from the local log.
    peers_source: Option<LastLogId>,
}

impl RollbackCheck {
    /// Returns a finished check, for a sole voter or a member that has acknowledged nothing.
    pub fn passed() -> RollbackCheck {
        RollbackCheck::with_peers([])
    }

    /// Returns a check that waits for the given peers.
    pub fn with_peers(others: impl IntoIterator<Item = u64>) -> RollbackCheck {
        RollbackCheck {
            peers: others.into_iter().map(|id| (id, None)).collect(),
            phase: WaitPhase::AllPeers,
            needs_discovery: false,
            peers_source: None,
        }
    }

    /// Makes a sole voter probe its bootstrap servers once, if it has any, before it trusts that it is alone.
    pub fn with_discovery(self, has_servers: bool) -> RollbackCheck {
        let needs_discovery = has_servers && self.peers.is_empty();
        RollbackCheck {
            needs_discovery,
            ..self
        }
    }

    /// Records that all discoverable controllers were probed.
    pub fn finish_discovery(&mut self) {
        self.needs_discovery = false;
    }

    /// Replaces the peers with the voters of a newer log, because voters may have been added or removed since.
    pub fn update_peers(&mut self, by: Option<LastLogId>, others: impl IntoIterator<Item = u64>) {
        if !self.is_finished() && self.peers_source < by {
            self.peers_source = by;
            self.peers = others
                .into_iter()
                .map(|id| (id, self.peers.remove(&id).flatten()))
                .collect();
        }
    }

    /// Records a peer's probe reply, or `None` if it did not respond.
    pub fn record_response(&mut self, id: u64, state: Option<PeerLogState>) {
        if let Some(current) = self.peers.get_mut(&id) {
            *current = state;
        }
    }

    /// Moves to a later wait phase.
    pub fn advance_phase(&mut self, phase: WaitPhase) {
        self.phase = self.phase.max(phase);
    }

    /// Marks the check as passed.
    pub fn finish(&mut self) {
        *self = RollbackCheck::passed();
    }

    /// Returns true if the check has passed.
    pub fn is_finished(&self) -> bool {
        self.peers.is_empty() && !self.needs_discovery
    }

    fn response_count(&self) -> usize {
        self.peers.values().flatten().count()
    }

    /// Returns true if a majority has responded, counting this member.
    pub fn has_majority(&self) -> bool {
        !self.needs_discovery && 1 + self.peers.len() < 2 * (1 + self.response_count())
    }

    /// Returns true if a candidate whose log ends at `last` may lead, based on the replies so far.
    pub fn allows(&self, last: Option<LastLogId>) -> bool {
        let waited = self.response_count() == self.peers.len() || self.phase > WaitPhase::AllPeers;
        let mut states = self.peers.values().flatten();
        let has_leader = states.clone().any(|state| state.is_leader);
        let is_newest = states.all(|state| state.last <= last);
        self.has_majority() && waited && !has_leader && (is_newest || self.phase == WaitPhase::MajorityOnly)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OLD: Option<LastLogId> = Some(LastLogId(3, 40));
    const NEW: Option<LastLogId> = Some(LastLogId(4, 30));

    fn peer_state(last: Option<LastLogId>) -> Option<PeerLogState> {
        Some(PeerLogState {
            last,
            is_leader: false,
        })
    }

    #[test]
    fn no_vote_is_granted_before_all_peers_report_their_logs() {
        let mut rollback_check = RollbackCheck::with_peers([2, 3]);
        assert!(!rollback_check.allows(NEW));
        rollback_check.record_response(2, peer_state(OLD));
        assert!(!rollback_check.allows(NEW));
        rollback_check.record_response(3, peer_state(OLD));
        assert!(rollback_check.allows(OLD));
    }

    #[test]
    fn older_log_gets_no_vote_until_the_newest_log_had_time_to_win() {
        let mut rollback_check = RollbackCheck::with_peers([2, 3]);
        rollback_check.record_response(2, peer_state(OLD));
        rollback_check.record_response(3, peer_state(NEW));
        assert!(!rollback_check.allows(OLD));
        assert!(rollback_check.allows(NEW));
        rollback_check.advance_phase(WaitPhase::MajorityOnly);
        assert!(rollback_check.allows(OLD));
    }

    #[test]
    fn absent_peer_is_awaited_for_a_limited_time_but_a_majority_is_required() {
        let mut rollback_check = RollbackCheck::with_peers([2, 3]);
        rollback_check.advance_phase(WaitPhase::NewestLog);
        assert!(!rollback_check.allows(NEW));
        rollback_check.record_response(2, peer_state(OLD));
        assert!(rollback_check.allows(NEW));
        rollback_check.record_response(2, None);
        rollback_check.advance_phase(WaitPhase::MajorityOnly);
        assert!(!rollback_check.allows(NEW));
    }

    #[test]
    fn no_vote_is_granted_while_a_peer_leads() {
        let mut rollback_check = RollbackCheck::with_peers([2]);
        let leads = true;
        rollback_check.record_response(
            2,
            Some(PeerLogState {
                last: OLD,
                is_leader: leads,
            }),
        );
        rollback_check.advance_phase(WaitPhase::MajorityOnly);
        assert!(!rollback_check.allows(NEW));
    }

    #[test]
    fn non_voter_does_not_block_an_election() {
        let mut rollback_check = RollbackCheck::with_peers([2]);
        rollback_check.record_response(2, peer_state(None));
        assert!(rollback_check.allows(None));
    }

    #[test]
    fn peers_removed_by_a_newer_log_are_not_awaited() {
        let mut rollback_check = RollbackCheck::with_peers([2, 3, 4, 5]);
        rollback_check.record_response(2, peer_state(NEW));
        rollback_check.advance_phase(WaitPhase::MajorityOnly);
        assert!(!rollback_check.allows(NEW));
        rollback_check.update_peers(NEW, [2, 3]);
        assert!(rollback_check.allows(NEW));
    }

    #[test]
    fn restored_single_voter_copy_discovers_the_other_voters() {
        let mut rollback_check = RollbackCheck::passed().with_discovery(true);
        assert!(!rollback_check.allows(OLD));
        rollback_check.update_peers(NEW, [2, 3]);
        rollback_check.finish_discovery();
        assert!(!rollback_check.allows(OLD));
    }

    #[test]
    fn sole_controller_passes_the_check() {
        assert!(RollbackCheck::passed().allows(None));
    }
}
