//! Tracks when this node is the active controller: it leads a term, has applied everything that was in the log when it
//! was elected, and has a valid quorum lease. The state is keyed on the term, never on a boolean.
//!
//! ```text
//!  Follower ── BecameLeader ──► Waiting ──┐                                            ┌──► Draining ─┐
//!     ▲                                   ├─ caught up, lease valid, nothing pending ─► Active ◄──────┘
//!     └── LeadershipLost     LeaseExpired ◄── no lease for an election timeout ────────┘   all resolved
//! ```

use std::time::Duration;

use ids::{Moment, Term};

use super::event::LogPosition;
use crate::mutants::{self, Mutant};

/// This node's role in the quorum.
#[derive(Debug)]
pub(super) enum Role {
    Follower,
    Leader(Leadership),
}

/// The leadership of one term.
#[derive(Debug)]
pub(super) struct Leadership {
    term: Term,
    /// The end of the log when this node was elected.
    log_end: LogPosition,
    /// True once an entry of this term is applied, which implies that all earlier entries are.
    blank_applied: bool,
    /// The start of the current lease.
    acknowledged_at: Option<Moment>,
    since: Moment,
    stage: Stage,
}

/// The activation stage of a leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    /// Not active yet.
    Waiting,
    /// Not active, and not expected to be soon. Another controller may be active.
    LeaseExpired,
    Active,
    /// Active, but not deciding until every pending proposal has an outcome.
    Draining,
}

impl Role {
    /// Creates the role of a newly elected leader whose log ends at `log_end`.
    pub(super) fn new_leader(term: Term, log_end: LogPosition, blank_applied: bool, since: Moment) -> Self {
        Self::Leader(Leadership {
            term,
            log_end,
            blank_applied,
            acknowledged_at: None,
            since,
            stage: Stage::Waiting,
        })
    }

    pub(super) fn on_quorum_acknowledged(&mut self, term: Term, at: Moment) {
        if let Self::Leader(leadership) = self
            && leadership.term == term
        {
            leadership.acknowledged_at = leadership.acknowledged_at.max(Some(at));
        }
    }

    pub(super) fn on_entry_applied(&mut self, term: Term) {
        if let Self::Leader(leadership) = self {
            leadership.blank_applied |= leadership.term == term;
        }
    }

    pub(super) fn is_leader_in(&self, term: Term) -> bool {
        matches!(self, Self::Leader(leadership) if leadership.term == term)
    }

    pub(super) fn stage(&self) -> Option<Stage> {
        match self {
            Self::Follower => None,
            Self::Leader(leadership) => Some(leadership.stage),
        }
    }

    pub(super) fn active_term(&self) -> Option<Term> {
        match self {
            Self::Leader(leadership) => leadership.stage.is_active().then_some(leadership.term),
            Self::Follower => None,
        }
    }

    /// Returns true if this node is certain to be the only active controller at `now`.
    pub(super) fn can_decide(&self, now: Moment, lease: Duration) -> bool {
        match self {
            Self::Leader(leadership) => {
                leadership.stage == Stage::Active && leadership.lease_is_valid(now, lease)
            }
            Self::Follower => false,
        }
    }

    /// Returns true if a command should wait here instead of being redirected.
    pub(super) fn may_decide_soon(&self) -> bool {
        matches!(self, Self::Leader(leadership) if leadership.stage != Stage::LeaseExpired)
    }

    /// Activates the leader if it has applied everything that was in the log at its election and its lease is valid.
    /// Returns the term if it became active.
    pub(super) fn activate(&mut self, applied: LogPosition, now: Moment, lease: Duration) -> Option<Term> {
        let Self::Leader(leadership) = self else {
            return None;
        };
        let is_reached = leadership.blank_applied && applied >= leadership.log_end
            || mutants::is_selected(Mutant::ActivatedBeforeTheLogIsApplied);
        if leadership.stage.is_active() || !is_reached || !leadership.lease_is_valid(now, lease) {
            return None;
        }
        leadership.stage = Stage::Active;
        Some(leadership.term)
    }

    /// Returns true if a leader has had no majority acknowledgement for longer than `timeout`, and is not yet marked
    /// expired.
    pub(super) fn has_lost_quorum(&self, now: Moment, timeout: Duration) -> bool {
        match self {
            Self::Leader(leadership) if leadership.stage != Stage::LeaseExpired => {
                now.since(leadership.acknowledged_at.unwrap_or(leadership.since)) > timeout
            }
            _ => false,
        }
    }

    /// Marks the lease as expired. Another controller may be active from now on.
    pub(super) fn expire_lease(&mut self) {
        if let Self::Leader(leadership) = self {
            leadership.stage = Stage::LeaseExpired;
        }
    }

    pub(super) fn start_draining(&mut self) {
        if let Self::Leader(leadership) = self
            && leadership.stage == Stage::Active
        {
            leadership.stage = Stage::Draining;
        }
    }

    /// Returns to `Active` once every proposal has an outcome.
    pub(super) fn finish_draining(&mut self) {
        if let Self::Leader(leadership) = self {
            leadership.stage = Stage::Active;
        }
    }
}

impl Stage {
    fn is_active(self) -> bool {
        matches!(self, Self::Active | Self::Draining)
    }
}

impl Leadership {
    fn lease_is_valid(&self, now: Moment, lease: Duration) -> bool {
        self.acknowledged_at.is_some_and(|at| now.since(at) <= lease)
    }
}
