//! What a controller that begins must hear before it believes its own disk. A directory that was put back to an older state
//! looks whole; what was decided since is then known to others alone.
//!
//! Must not know how others are asked, or the time.

use std::collections::BTreeMap;

/// The last entry of a log: its term, then its index. The greater one is the newer one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LastLogId(pub u64, pub u64);

/// What is still waited for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum WaitPhase {
    /// Every other controller is to say how far it is.
    AllPeers,
    /// Of those that answered, the one that has most is to lead.
    NewestLog,
    /// A majority must answer, and nothing else.
    MajorityOnly,
}

/// What another controller says of itself.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PeerLogState {
    /// The end of its log, if it has a vote and any entry.
    pub last: Option<LastLogId>,
    /// Whether it leads a majority.
    pub is_leader: bool,
}

/// How far a member doubts what its own disk holds.
#[derive(Clone, Debug)]
pub struct RollbackCheck {
    /// The other controllers, and what each said that answered last time.
    peers: BTreeMap<u64, Option<PeerLogState>>,
    phase: WaitPhase,
    /// The log names nobody else, and bootstrap servers may know better.
    needs_discovery: bool,
    /// The end of the log by which the others are known, where that is another's.
    peers_source: Option<LastLogId>,
}

impl RollbackCheck {
    /// That of a member which alone can know what was decided, or has promised nothing yet.
    pub fn passed() -> RollbackCheck {
        RollbackCheck::with_peers([])
    }

    /// That of a member beside others.
    pub fn with_peers(others: impl IntoIterator<Item = u64>) -> RollbackCheck {
        RollbackCheck {
            peers: others.into_iter().map(|id| (id, None)).collect(),
            phase: WaitPhase::AllPeers,
            needs_discovery: false,
            peers_source: None,
        }
    }

    /// Where there are bootstrap servers, a member does not believe that it is alone before it has asked them once.
    pub fn with_discovery(self, has_servers: bool) -> RollbackCheck {
        let needs_discovery = has_servers && self.peers.is_empty();
        RollbackCheck {
            needs_discovery,
            ..self
        }
    }

    /// Everybody was asked who can be found.
    pub fn finish_discovery(&mut self) {
        self.needs_discovery = false;
    }

    /// A log that is newer than this member's has these other voters: some may have come since, and some be gone for good.
    pub fn update_peers(&mut self, by: Option<LastLogId>, others: impl IntoIterator<Item = u64>) {
        if !self.is_finished() && self.peers_source < by {
            self.peers_source = by;
            self.peers = others
                .into_iter()
                .map(|id| (id, self.peers.remove(&id).flatten()))
                .collect();
        }
    }

    /// Another controller was asked; nothing is what a silent one says.
    pub fn record_response(&mut self, id: u64, state: Option<PeerLogState>) {
        if let Some(current) = self.peers.get_mut(&id) {
            *current = state;
        }
    }

    /// Time has passed.
    pub fn advance_phase(&mut self, phase: WaitPhase) {
        self.phase = self.phase.max(phase);
    }

    /// Nothing is in doubt any more.
    pub fn finish(&mut self) {
        *self = RollbackCheck::passed();
    }

    /// Whether nothing is.
    pub fn is_finished(&self) -> bool {
        self.peers.is_empty() && !self.needs_discovery
    }

    /// How many answered.
    fn response_count(&self) -> usize {
        self.peers.values().flatten().count()
    }

    /// Whether a majority is there, this one included.
    pub fn has_majority(&self) -> bool {
        !self.needs_discovery && 1 + self.peers.len() < 2 * (1 + self.response_count())
    }

    /// Whether a log that ends at `last` may lead, as far as is known.
    pub fn allows(&self, last: Option<LastLogId>) -> bool {
        let waited = self.response_count() == self.peers.len() || WaitPhase::AllPeers < self.phase;
        let mut state = self.peers.values().flatten();
        let has_leader = state.clone().any(|state| state.is_leader);
        let is_newest = state.all(|state| state.last <= last);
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
