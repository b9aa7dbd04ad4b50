//! A simulated replicated log for the controllers: terms, elections, majorities and ordered commits.
//!
//! Each voter has its own log. An entry commits when a majority has it and an entry of the leader's term covers it. A
//! vote needs an up-to-date log and is rejected while the voter has a recent leader. Votes and entries are durable
//! before they count, so a crashed voter loses only its role. Like the real quorum, this one can reject a proposal and
//! accept the next, let the lease expire, lose leadership, and restart in place.
//!
//! This module must not know what entries mean. The real quorum is tested elsewhere. The quorum in this module is
//! assumed correct.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use controller_core::driver::event::Entry;
use ids::Term;

use crate::coverage::{Coverage, Mark};
use crate::rng::Rng;

/// The leader's heartbeat interval, as in the default configuration.
pub const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(50);
/// Minimum time without a leader before a voter starts an election.
pub const ELECTION_TIMEOUT_MIN: Duration = Duration::from_millis(150);
/// Maximum time without a leader before a voter starts an election.
pub const ELECTION_TIMEOUT_MAX: Duration = Duration::from_millis(300);

/// An entry of the replicated log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogEntry {
    /// The term of the leader that appended it.
    pub term: Term,
    pub entry: Entry,
}

/// An event for a voter's process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum VoterEvent {
    /// The voter leads this term, and its log ends at this position.
    Elected(Term, u64),
    /// A majority acknowledged what was sent at this simulation time.
    Acknowledged(Term, Duration),
    LeadershipLost,
    /// The entry at this position is committed.
    Committed(u64, LogEntry),
}

#[derive(Debug)]
struct Voter {
    log: Vec<LogEntry>,
    term: Term,
    voted_for: Option<i32>,
    up: bool,
    leader_term: Option<Term>,
    last_leader_contact: Duration,
    election_deadline: Duration,
    commit_index: u64,
    /// The last position delivered to its process.
    last_delivered: u64,
    /// For the leader: how far each follower's log is known to match.
    match_index: BTreeMap<i32, u64>,
    /// For the leader: the time of each follower's last response.
    last_response: BTreeMap<i32, Duration>,
}

/// The whole quorum.
#[derive(Debug)]
pub struct Quorum {
    rng: Rng,
    voters: BTreeMap<i32, Voter>,
    /// Every entry ever committed, for the checkers.
    committed: Vec<LogEntry>,
    next_round: Duration,
}

impl Quorum {
    /// Creates stopped voters with empty logs.
    #[must_use]
    pub fn new(rng: Rng, ids: impl IntoIterator<Item = i32>) -> Self {
        let voter = |id| {
            let voter = Voter {
                log: Vec::new(),
                term: Term(0),
                voted_for: None,
                up: false,
                leader_term: None,
                last_leader_contact: Duration::ZERO,
                election_deadline: Duration::ZERO,
                commit_index: 0,
                last_delivered: 0,
                match_index: BTreeMap::new(),
                last_response: BTreeMap::new(),
            };
            (id, voter)
        };
        Self {
            rng,
            voters: ids.into_iter().map(voter).collect(),
            committed: Vec::new(),
            next_round: Duration::ZERO,
        }
    }

    /// Returns when [`Self::round`] is due.
    #[must_use]
    pub fn next_round(&self) -> Duration {
        self.next_round
    }

    /// Returns every committed entry.
    #[must_use]
    pub fn committed(&self) -> &[LogEntry] {
        &self.committed
    }

    /// Returns the leader of the highest term, if any.
    #[must_use]
    pub fn leader(&self) -> Option<i32> {
        let leading = self
            .voters
            .iter()
            .filter_map(|(id, voter)| voter.leader_term.map(|term| (term, *id)));
        leading.max().map(|(_, id)| id)
    }

    /// Starts a voter from a snapshot that covers the entries up to `applied`.
    pub fn start(&mut self, id: i32, applied: u64, now: Duration) {
        let election_deadline = now + self.election_timeout();
        let voter = self.voter(id);
        voter.up = true;
        voter.last_leader_contact = Duration::ZERO;
        voter.election_deadline = election_deadline;
        voter.commit_index = applied;
        voter.last_delivered = applied;
    }

    /// Stops a voter. Its log and vote are durable.
    pub fn stop(&mut self, id: i32) {
        let voter = self.voter(id);
        voter.up = false;
        voter.leader_term = None;
    }

    /// Truncates every log to `position`, and sets every term. All voters must be stopped.
    pub fn roll_back(&mut self, position: usize, term: Term) {
        self.committed.truncate(position);
        for voter in self.voters.values_mut() {
            voter.log.clone_from(&self.committed);
            voter.term = term;
            voter.voted_for = None;
        }
    }

    /// Makes a leader step down into a higher term.
    pub fn raise_term(&mut self, id: i32, term: Term) -> Vec<(i32, VoterEvent)> {
        let voter = self.voter(id);
        if term <= voter.term {
            return Vec::new();
        }
        voter.term = term;
        voter.voted_for = None;
        self.step_down(id)
    }

    /// Rebuilds the leader's core inside its process. It steps down and may be elected again.
    pub fn restart_in_place(&mut self, id: i32, now: Duration) -> Vec<(i32, VoterEvent)> {
        let election_deadline = now + self.election_timeout();
        let voter = self.voter(id);
        voter.election_deadline = election_deadline;
        self.step_down(id)
    }

    /// Transfers leadership: a fully caught-up voter starts an election at once.
    pub fn transfer_leadership(
        &mut self,
        now: Duration,
        can_reach: &impl Fn(i32, i32) -> bool,
    ) -> Vec<(i32, VoterEvent)> {
        let Some(leader) = self.leader() else {
            return Vec::new();
        };
        let log_len = self.voters[&leader].log.len();
        let successor = self.voters.iter().find(|(id, voter)| {
            **id != leader
                && voter.up
                && voter.log.len() == log_len
                && can_reach(leader, **id)
                && can_reach(**id, leader)
        });
        let Some(successor) = successor.map(|(id, _)| *id) else {
            return Vec::new();
        };
        let mut events = self.step_down(leader);
        for voter in self.voters.values_mut() {
            voter.last_leader_contact = Duration::ZERO;
        }
        events.extend(self.start_election(successor, now, can_reach));
        events
    }

    /// Appends a proposal. Returns false if it will never be in the log.
    pub fn propose(&mut self, id: i32, term: Term, batch: Bytes) -> bool {
        let voter = self.voter(id);
        if voter.leader_term != Some(term) {
            return false;
        }
        voter.log.push(LogEntry {
            term,
            entry: Entry::Batch(batch),
        });
        true
    }

    /// Replicates, commits and elects. `can_reach` returns whether a message from one voter currently reaches another.
    pub fn round(
        &mut self,
        now: Duration,
        can_reach: &impl Fn(i32, i32) -> bool,
        coverage: &mut Coverage,
    ) -> Vec<(i32, VoterEvent)> {
        self.next_round = now + self.rng.duration(HEARTBEAT_INTERVAL / 10, HEARTBEAT_INTERVAL / 2);
        let mut events = Vec::new();
        let leaders: Vec<i32> = self
            .voters
            .iter()
            .filter(|(_, v)| v.up && v.leader_term.is_some())
            .map(|(id, _)| *id)
            .collect();
        if leaders.len() > 1 {
            coverage.hit(Mark::TwoQuorumLeaders);
        }
        for leader in leaders {
            events.extend(self.replicate(leader, now, can_reach));
            self.advance_commit(leader);
            events.extend(self.acknowledge(leader, now));
        }
        let candidates: Vec<i32> = self
            .voters
            .iter()
            .filter(|(_, v)| v.up && v.leader_term.is_none() && v.election_deadline <= now)
            .map(|(id, _)| *id)
            .collect();
        for candidate in candidates {
            events.extend(self.start_election(candidate, now, can_reach));
        }
        events.extend(self.deliver_committed());
        events
    }

    fn voter(&mut self, id: i32) -> &mut Voter {
        self.voters.get_mut(&id).expect("voters are fixed")
    }

    fn election_timeout(&mut self) -> Duration {
        self.rng.duration(ELECTION_TIMEOUT_MIN, ELECTION_TIMEOUT_MAX)
    }

    fn majority(&self) -> usize {
        self.voters.len() / 2 + 1
    }

    fn step_down(&mut self, id: i32) -> Vec<(i32, VoterEvent)> {
        match self.voter(id).leader_term.take() {
            Some(_) => vec![(id, VoterEvent::LeadershipLost)],
            None => Vec::new(),
        }
    }

    fn others(&self, id: i32) -> Vec<i32> {
        self.voters.keys().copied().filter(|other| *other != id).collect()
    }

    /// Runs one exchange with each reachable follower.
    fn replicate(
        &mut self,
        leader: i32,
        now: Duration,
        can_reach: &impl Fn(i32, i32) -> bool,
    ) -> Vec<(i32, VoterEvent)> {
        let mut events = Vec::new();
        let Some(term) = self.voters[&leader].leader_term else {
            return events;
        };
        for follower in self.others(leader) {
            if !self.voters[&follower].up || !can_reach(leader, follower) || self.rng.per_mille(100) {
                continue;
            }
            if self.voters[&follower].term > term {
                if can_reach(follower, leader) {
                    let newer = self.voters[&follower].term;
                    self.voter(leader).term = newer;
                    events.extend(self.step_down(leader));
                    return events;
                }
                continue;
            }
            events.extend(self.step_down(follower));
            let source = &self.voters[&leader];
            let follower_log = &self.voters[&follower].log;
            let same = source
                .log
                .iter()
                .zip(follower_log)
                .take_while(|(a, b)| a == b)
                .count();
            let missing = source.log.len() - same;
            let sent = self
                .rng
                .between(0, missing as u64)
                .max(u64::from(missing < 4) * missing as u64);
            let up_to = same + usize::try_from(sent).expect("it is a length");
            let entries = source.log[same..up_to].to_vec();
            let commit = source.commit_index;
            let timeout = self.election_timeout();
            let voter = self.voter(follower);
            if !entries.is_empty() {
                voter.log.truncate(same);
                voter.log.extend(entries);
            }
            voter.term = term;
            voter.last_leader_contact = now;
            voter.election_deadline = now + timeout;
            voter.commit_index = voter.commit_index.max(commit.min(up_to as u64));
            if can_reach(follower, leader) {
                let leader_state = self.voter(leader);
                leader_state.match_index.insert(follower, up_to as u64);
                leader_state.last_response.insert(follower, now);
            }
        }
        events
    }

    fn advance_commit(&mut self, leader: i32) {
        let majority = self.majority();
        let Some(leader_state) = self.voters.get(&leader) else {
            return;
        };
        let Some(term) = leader_state.leader_term else {
            return;
        };
        let mut ends: Vec<u64> = leader_state.match_index.values().copied().collect();
        ends.push(leader_state.log.len() as u64);
        ends.resize(self.voters.len(), 0);
        ends.sort_unstable_by(|a, b| b.cmp(a));
        let end = ends[majority - 1];
        let is_current_term =
            end > 0 && leader_state.log[usize::try_from(end - 1).expect("a length")].term == term;
        if !is_current_term || end <= leader_state.commit_index {
            return;
        }
        for at in self.committed.len()..usize::try_from(end).expect("a length") {
            let entry = self.voters[&leader].log[at].clone();
            self.committed.push(entry);
        }
        self.voter(leader).commit_index = end;
    }

    fn acknowledge(&mut self, leader: i32, now: Duration) -> Vec<(i32, VoterEvent)> {
        let majority = self.majority();
        let leader_state = &self.voters[&leader];
        let Some(term) = leader_state.leader_term else {
            return Vec::new();
        };
        let mut moments: Vec<Duration> = leader_state.last_response.values().copied().collect();
        moments.push(now);
        moments.resize(self.voters.len(), Duration::ZERO);
        moments.sort_unstable_by(|a, b| b.cmp(a));
        let at = moments[majority - 1];
        // A leader without a responding majority steps down, as in the real quorum.
        if at + ELECTION_TIMEOUT_MAX * 3 < now && at > Duration::ZERO {
            return self.step_down(leader);
        }
        vec![(leader, VoterEvent::Acknowledged(term, at))]
    }

    /// Requests votes. A voter with a recent leader does not grant its vote.
    fn start_election(
        &mut self,
        candidate: i32,
        now: Duration,
        can_reach: &impl Fn(i32, i32) -> bool,
    ) -> Vec<(i32, VoterEvent)> {
        let timeout = self.election_timeout();
        self.voter(candidate).election_deadline = now + timeout;
        let me = &self.voters[&candidate];
        let term = me.term.next();
        let last = (me.log.last().map(|e| e.term), me.log.len());
        let grants: BTreeSet<i32> = self
            .others(candidate)
            .into_iter()
            .filter(|other| {
                let voter = &self.voters[other];
                let has_recent_leader = voter.last_leader_contact > Duration::ZERO
                    && now < voter.last_leader_contact + ELECTION_TIMEOUT_MIN;
                let up_to_date = (voter.log.last().map(|e| e.term), voter.log.len()) <= last;
                let can_vote = voter.term < term || voter.term == term && voter.voted_for == Some(candidate);
                voter.up
                    && !self.has_lease(*other, now)
                    && can_reach(candidate, *other)
                    && can_reach(*other, candidate)
                    && up_to_date
                    && can_vote
                    && !has_recent_leader
            })
            .collect();
        // Pre-vote: no term is spent on an election that cannot be won.
        if grants.len() + 1 < self.majority() {
            let highest = self
                .others(candidate)
                .into_iter()
                .filter(|o| self.voters[o].up && can_reach(*o, candidate));
            let highest = highest.map(|o| self.voters[&o].term).max().unwrap_or_default();
            let voter = self.voter(candidate);
            voter.term = voter.term.max(highest);
            return Vec::new();
        }
        let mut events = Vec::new();
        for granting in &grants {
            events.extend(self.step_down(*granting));
            let timeout = self.election_timeout();
            let voter = self.voter(*granting);
            voter.term = term;
            voter.voted_for = Some(candidate);
            voter.election_deadline = now + timeout;
        }
        let voter = self.voter(candidate);
        voter.term = term;
        voter.voted_for = Some(candidate);
        voter.leader_term = Some(term);
        voter.match_index.clear();
        voter.last_response = grants.iter().map(|id| (*id, now)).collect();
        voter.log.push(LogEntry {
            term,
            entry: Entry::Blank,
        });
        events.push((candidate, VoterEvent::Elected(term, voter.log.len() as u64)));
        events
    }

    /// Returns true if the leader's lease rules out another leader.
    fn has_lease(&self, id: i32, now: Duration) -> bool {
        let voter = &self.voters[&id];
        let responded = voter
            .last_response
            .values()
            .filter(|at| now < **at + ELECTION_TIMEOUT_MIN)
            .count();
        voter.leader_term.is_some() && self.majority() <= responded + 1
    }

    fn deliver_committed(&mut self) -> Vec<(i32, VoterEvent)> {
        let mut events = Vec::new();
        for (id, voter) in &mut self.voters {
            if !voter.up {
                continue;
            }
            while voter.last_delivered < voter.commit_index {
                let entry = voter.log[usize::try_from(voter.last_delivered).expect("a length")].clone();
                voter.last_delivered += 1;
                events.push((*id, VoterEvent::Committed(voter.last_delivered, entry)));
            }
        }
        events
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(
        quorum: &mut Quorum,
        from_ms: u64,
        to_ms: u64,
        can_reach: impl Fn(i32, i32) -> bool,
    ) -> Vec<(i32, VoterEvent)> {
        let mut events = Vec::new();
        for ms in (from_ms..to_ms).step_by(10) {
            events.extend(quorum.round(Duration::from_millis(ms), &can_reach, &mut Coverage::default()));
        }
        events
    }

    fn three_voters() -> Quorum {
        let mut quorum = Quorum::new(Rng::new(1, "quorum"), [1, 2, 3]);
        [1, 2, 3]
            .into_iter()
            .for_each(|id| quorum.start(id, 0, Duration::from_millis(1)));
        quorum
    }

    #[test]
    fn a_majority_elects_one_leader_and_commits_on_every_voter() {
        let mut quorum = three_voters();
        let mut events = run(&mut quorum, 10, 1000, |_, _| true);
        let leader = quorum.leader().unwrap();
        let term = quorum.voters[&leader].leader_term.unwrap();
        assert!(quorum.propose(leader, term, Bytes::from_static(b"x")));
        events.extend(run(&mut quorum, 1000, 2000, |_, _| true));

        let took = |id| {
            events
                .iter()
                .filter(|(to, events)| *to == id && matches!(events, VoterEvent::Committed(..)))
                .count()
        };
        assert_eq!([took(1), took(2), took(3)], [2, 2, 2]);
    }

    #[test]
    fn a_leader_without_its_majority_commits_nothing_and_is_replaced() {
        let mut quorum = three_voters();
        run(&mut quorum, 10, 1000, |_, _| true);
        let old = quorum.leader().unwrap();
        let term = quorum.voters[&old].leader_term.unwrap();
        let alone = move |from: i32, to: i32| from != old && to != old;
        assert!(quorum.propose(old, term, Bytes::from_static(b"lost")));
        run(&mut quorum, 1000, 3000, alone);

        assert_ne!(quorum.leader(), Some(old));
        assert!(quorum.committed().iter().all(|entry| entry.entry == Entry::Blank));
    }
}
