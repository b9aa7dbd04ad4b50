//! What the log says of each controller, and what a leader sees of them.

use std::collections::{BTreeMap, BTreeSet};

use ids::ControllerId;

/// Every controller that the quorum knows.
pub type QuorumMembers = BTreeMap<ControllerId, QuorumMember>;

/// One controller in the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuorumMember {
    /// host:port.
    pub address: String,
    /// Its incarnation: the id of its data directory.
    pub directory: String,
    /// What it does.
    pub role: MemberRole,
    /// What it is meant to do.
    pub desired_role: DesiredRole,
}

impl QuorumMember {
    /// Whether it has a vote, or is to get one.
    #[must_use]
    pub fn is_or_will_be_voter(&self) -> bool {
        self.role == MemberRole::Voter || self.desired_role == DesiredRole::Vote
    }
}

/// What a controller does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberRole {
    /// It counts.
    Voter,
    /// It is sent the log.
    Learner,
    /// Nothing: only its claim is remembered.
    Vacant,
}

/// What a controller is meant to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DesiredRole {
    /// To vote, on whichever disk it has.
    Vote,
    /// To follow until it is added.
    Observe,
    /// The same, whatever any configuration says.
    Removed,
}

/// A controller of this cluster, or of none yet, that has just answered.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProbedController {
    pub address: String,
    /// On which disk.
    pub directory: String,
    /// Its own `controller.quorum.voters` names it.
    pub is_static_voter: bool,
    /// Its `controller.quorum.auto.join.enable`.
    pub auto_join: bool,
    /// Its own log gives it a vote. Where ours does not, that log may be of another history.
    pub claims_to_be_voter: bool,
}

/// What a leader knows while no change is open.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MembershipView {
    /// Itself.
    pub leader: ControllerId,
    /// As committed.
    pub members: QuorumMembers,
    /// Its `controller.quorum.voters`.
    pub static_voters: BTreeSet<ControllerId>,
    /// Nothing else in its configuration speaks of the quorum.
    pub is_static_config: bool,
    /// Who answers its heartbeats, itself included.
    pub responsive: BTreeSet<ControllerId>,
    /// Who has caught up, and keeps up.
    pub caught_up: BTreeSet<ControllerId>,
    /// Who was looked for just now, and what was found.
    pub probed: BTreeMap<ControllerId, Option<ProbedController>>,
}

impl MembershipView {
    /// Whether most of the voters that `stay` answer.
    pub(super) fn has_majority_with(&self, remains: impl Fn(ControllerId, &QuorumMember) -> bool) -> bool {
        let left = || {
            self.members
                .iter()
                .filter(|(id, member)| member.role == MemberRole::Voter && remains(**id, member))
        };
        left().count() < 2 * left().filter(|(id, _)| self.responsive.contains(id)).count()
    }

    /// Whether a learner could be counted on.
    pub(super) fn is_promotable(&self, id: ControllerId) -> bool {
        self.caught_up.contains(&id) && self.responsive.contains(&id)
    }
}
