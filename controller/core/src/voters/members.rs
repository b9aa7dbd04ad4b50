//! The quorum members as recorded in the log, and the leader's view of them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ids::ControllerId;

/// Every controller that the quorum knows.
pub type QuorumMembers = BTreeMap<ControllerId, QuorumMember>;

/// A controller's entry in the quorum membership.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuorumMember {
    /// host:port.
    pub address: String,
    /// The ID of the controller's data directory, which identifies its incarnation.
    pub directory: String,
    pub role: MemberRole,
    pub desired_role: DesiredRole,
}

impl QuorumMember {
    /// Returns true if the member is a voter or is to become one.
    #[must_use]
    pub fn is_or_will_be_voter(&self) -> bool {
        self.role == MemberRole::Voter || self.desired_role == DesiredRole::Vote
    }
}

/// The current role of a quorum member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberRole {
    /// Counts toward the majority.
    Voter,
    /// Replicates the log without voting.
    Learner,
    /// Does not replicate. Only its desired role is remembered.
    Vacant,
}

/// The role that a quorum member should have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DesiredRole {
    /// A voter, on whichever disk it has.
    Vote,
    /// An observer, until an operator adds it.
    Observe,
    /// An observer that an operator removed. No configuration makes it a voter again.
    Removed,
}

/// A controller that has just responded to a probe. It belongs to this cluster, or to none yet.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProbedController {
    pub address: String,
    /// The ID of its data directory.
    pub directory: String,
    /// Its own `controller.quorum.voters` lists it.
    pub is_static_voter: bool,
    /// The controller's `controller.quorum.auto.join.enable`.
    pub auto_join: bool,
    /// Its own log lists it as a voter. If the leader's log does not, that log may be from another history.
    pub claims_to_be_voter: bool,
    /// It responds at the address that the membership or the leader's configuration has for its ID.
    pub is_at_known_address: bool,
    /// It has run at the same time as the member whose ID it has.
    pub is_duplicate: bool,
}

/// The leader's view of the quorum while no membership change is in progress.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MembershipView {
    pub leader: ControllerId,
    /// The committed membership.
    pub members: QuorumMembers,
    /// The leader's `controller.quorum.voters`.
    pub static_voters: BTreeSet<ControllerId>,
    /// True if the leader has no other quorum configuration.
    pub is_static_config: bool,
    /// The members that respond to the leader's heartbeats, including the leader.
    pub responsive: BTreeSet<ControllerId>,
    /// The time for which each of the other members has not responded to this leader.
    pub absent_for: BTreeMap<ControllerId, Duration>,
    /// The members that have caught up and keep up.
    pub caught_up: BTreeSet<ControllerId>,
    /// The results of the latest probes.
    pub probed: BTreeMap<ControllerId, Option<ProbedController>>,
}

impl MembershipView {
    /// Returns true if a majority of the voters that satisfy `remains` is responsive.
    pub(super) fn has_majority_with(&self, remains: impl Fn(ControllerId, &QuorumMember) -> bool) -> bool {
        let left = || {
            self.members
                .iter()
                .filter(|(id, member)| member.role == MemberRole::Voter && remains(**id, member))
        };
        left().count() < 2 * left().filter(|(id, _)| self.responsive.contains(id)).count()
    }

    /// Returns true if a learner is caught up and responsive.
    pub(super) fn is_promotable(&self, id: ControllerId) -> bool {
        self.caught_up.contains(&id) && self.responsive.contains(&id)
    }
}
