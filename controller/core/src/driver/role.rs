//! When a node is the active controller: leader of a term, with everything applied that was in the log when it took
//! the leadership, and its quorum lease valid. Keyed on the term, never on a boolean.
//!
//! ```text
//!  Follower ── Led(T) ──► Waiting ──┐                                          ┌──► Settling ─┐
//!     ▲                             ├─ reached, lease valid, nothing pending ─► Active ◄──────┘
//!     └── Lost, from anywhere   Lapsed ◄── no lease for an election timeout ────┘   all settled
//! ```

use std::time::Duration;

use ids::{Moment, Term};

use super::event::LogPosition;
use crate::mutants::{self, Mutant};

/// What this node is in the quorum.
#[derive(Debug)]
pub(super) enum Role {
    Follower,
    Leader(Leadership),
}

/// The leadership of one term.
#[derive(Debug)]
pub(super) struct Leadership {
    term: Term,
    /// Everything up to here was in the log when the leadership was taken.
    log_end: LogPosition,
    /// An entry of this term was applied: its blank, and so everything before it.
    blank_applied: bool,
    /// The lease counts from here.
    acknowledged_at: Option<Moment>,
    since: Moment,
    stage: Stage,
}

/// How far a leader is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    /// Not active yet.
    Waiting,
    /// Not active any more, or not soon: somebody else may be.
    LeaseExpired,
    Active,
    /// Active, but nothing is decided until every proposal has its outcome.
    Draining,
}

impl Role {
    /// The leadership of a term begins, with a log up to `log_end`.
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

    /// Whether a decision made now would be made by the only active controller.
    pub(super) fn can_decide(&self, now: Moment, lease: Duration) -> bool {
        match self {
            Self::Leader(leadership) => {
                leadership.stage == Stage::Active && leadership.lease_is_valid(now, lease)
            }
            Self::Follower => false,
        }
    }

    /// Whether waiting is better than asking elsewhere.
    pub(super) fn may_decide_soon(&self) -> bool {
        matches!(self, Self::Leader(leadership) if leadership.stage != Stage::LeaseExpired)
    }

    /// Becomes active if everything is applied that was in the log when the leadership was taken, and the lease is valid.
    /// The term, if that came of it.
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

    /// Whether a leader that could still decide has heard no quorum for longer than `patience`.
    pub(super) fn has_lost_quorum(&self, now: Moment, timeout: Duration) -> bool {
        match self {
            Self::Leader(leadership) if leadership.stage != Stage::LeaseExpired => {
                now.since(leadership.acknowledged_at.unwrap_or(leadership.since)) > timeout
            }
            _ => false,
        }
    }

    /// Somebody else may be active from now on.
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

    /// Every proposal has its outcome.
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
