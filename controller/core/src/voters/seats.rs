//! What the log says of each controller, and what a leader sees of them.

use std::collections::{BTreeMap, BTreeSet};

use ids::ControllerId;

/// Every controller that the quorum knows.
pub type Seats = BTreeMap<ControllerId, Seat>;

/// One controller in the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Seat {
    /// host:port.
    pub address: String,
    /// Its incarnation: the id of its data directory.
    pub directory: String,
    /// What it does.
    pub part: Part,
    /// What it is meant to do.
    pub claim: Claim,
}

impl Seat {
    /// Whether it has a vote, or is to get one.
    #[must_use]
    pub fn counts(&self) -> bool {
        self.part == Part::Voter || self.claim == Claim::Vote
    }
}

/// What a controller does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    /// It counts.
    Voter,
    /// It is sent the log.
    Learner,
    /// Nothing: only its claim is remembered.
    Vacant,
}

/// What a controller is meant to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Claim {
    /// To vote, on whichever disk it has.
    Vote,
    /// To follow until it is added.
    Observe,
    /// The same, whatever any configuration says.
    Removed,
}

/// A controller of this cluster, or of none yet, that has just answered.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Sighting {
    /// Where.
    pub address: String,
    /// On which disk.
    pub directory: String,
    /// Its own `controller.quorum.voters` names it.
    pub is_listed: bool,
    /// Its `controller.quorum.auto.join.enable`.
    pub auto_join: bool,
    /// Its own log gives it a vote. Where ours does not, that log may be of another history.
    pub believes_in_a_vote: bool,
}

/// What a leader knows while no change is open.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Situation {
    /// Itself.
    pub leader: ControllerId,
    /// As committed.
    pub seats: Seats,
    /// Its `controller.quorum.voters`.
    pub listed: BTreeSet<ControllerId>,
    /// Nothing else in its configuration speaks of the quorum.
    pub is_listed_only: bool,
    /// Who answers its heartbeats, itself included.
    pub answering: BTreeSet<ControllerId>,
    /// Who has caught up, and keeps up.
    pub steady: BTreeSet<ControllerId>,
    /// Who was looked for just now, and what was found.
    pub sighted: BTreeMap<ControllerId, Option<Sighting>>,
}

impl Situation {
    /// Whether most of the voters that `stay` answer.
    pub(super) fn goes_on_with(&self, stay: impl Fn(ControllerId, &Seat) -> bool) -> bool {
        let left = || {
            self.seats
                .iter()
                .filter(|(id, seat)| seat.part == Part::Voter && stay(**id, seat))
        };
        left().count() < 2 * left().filter(|(id, _)| self.answering.contains(id)).count()
    }

    /// Whether a learner could be counted on.
    pub(super) fn is_fit(&self, id: ControllerId) -> bool {
        self.steady.contains(&id) && self.answering.contains(&id)
    }
}
