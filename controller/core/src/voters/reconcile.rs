//! Chooses the leader's next membership change, so that actual roles follow desired roles and entries follow their
//! controllers' addresses and disks.

use std::time::Duration;

use ids::ControllerId;

use super::members::{DesiredRole, MemberRole, MembershipView, ProbedController, QuorumMember};
use crate::mutants::{self, Mutant};

/// The time that a voter has to restart before a new directory at another address replaces it.
const RESTART_GRACE: Duration = Duration::from_secs(10);
/// The same for a process that has run beside the voter, and so was probably started by mistake.
const DUPLICATE_GRACE: Duration = Duration::from_mins(5);

/// The leader's next membership action.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReconcileStep {
    /// Replaces a controller's entry; `None` deletes it.
    SetMember(ControllerId, Option<QuorumMember>),
    /// The leader itself was removed, so another leader must demote it.
    TransferLeadership,
}

/// Returns the next step, if one is needed and safe.
#[must_use]
pub fn next_step(view: &MembershipView) -> Option<ReconcileStep> {
    let mut known = view.members.iter();
    let mut unknown = view
        .probed
        .iter()
        .filter(|(id, _)| !view.members.contains_key(id));
    let is_removed = view.members.get(&view.leader)?.desired_role != DesiredRole::Vote;
    known
        .find_map(|(id, member)| reconcile_member(view, *id, member))
        .or_else(|| unknown.find_map(|(id, probed)| admit_new_controller(view, *id, probed.as_ref()?)))
        .or_else(|| is_removed.then_some(ReconcileStep::TransferLeadership))
}

fn admit_new_controller(
    view: &MembershipView,
    id: ControllerId,
    probed: &ProbedController,
) -> Option<ReconcileStep> {
    let member = QuorumMember {
        address: probed.address.clone(),
        directory: probed.directory.clone(),
        role: MemberRole::Learner,
        desired_role: configured_role(view, id, probed),
    };
    (!probed.claims_to_be_voter).then_some(ReconcileStep::SetMember(id, Some(member)))
}

/// Returns the desired role of a controller that no operator has added or removed.
fn configured_role(view: &MembershipView, id: ControllerId, probed: &ProbedController) -> DesiredRole {
    if probed.is_static_voter || probed.auto_join || view.static_voters.contains(&id) {
        DesiredRole::Vote
    } else {
        DesiredRole::Observe
    }
}

fn reconcile_member(view: &MembershipView, id: ControllerId, member: &QuorumMember) -> Option<ReconcileStep> {
    let can_remove = || member.role != MemberRole::Voter || view.has_majority_with(|other, _| other != id);
    let is_unresponsive = !view.responsive.contains(&id);
    let with_role = |role| QuorumMember {
        role,
        ..member.clone()
    };
    if member.role == MemberRole::Voter
        && member.desired_role != DesiredRole::Vote
        && id != view.leader
        && can_remove()
    {
        return Some(ReconcileStep::SetMember(id, Some(with_role(MemberRole::Learner))));
    }
    let after = match view.probed.get(&id)? {
        Some(probed) if probed.directory == member.directory => Some(update_member(view, id, member, probed)),
        Some(probed) if is_unresponsive && may_replace(view, id, member, probed) && can_remove() => {
            Some(replace_directory(member, probed))
        }
        None if is_unresponsive && member.role != MemberRole::Voter => match member.desired_role {
            DesiredRole::Vote => return None,
            DesiredRole::Observe => None,
            DesiredRole::Removed => Some(with_role(MemberRole::Vacant)),
        },
        Some(_) | None => return None,
    };
    (after.as_ref() != Some(member)).then_some(ReconcileStep::SetMember(id, after))
}

/// Returns true if a process with another directory may replace an unresponsive member. At the member's own address it
/// proves that the member is gone. Elsewhere it proves nothing, and a replaced voter cannot get its vote back.
fn may_replace(
    view: &MembershipView,
    id: ControllerId,
    member: &QuorumMember,
    probed: &ProbedController,
) -> bool {
    let grace = if probed.is_duplicate {
        DUPLICATE_GRACE
    } else {
        RESTART_GRACE
    };
    let is_gone = probed.is_at_known_address || view.absent_for.get(&id).is_some_and(|time| grace <= *time);
    !probed.claims_to_be_voter && (is_gone || !member.is_or_will_be_voter())
}

/// Returns the entry of a controller that responded with its known directory, with at most one change.
fn update_member(
    view: &MembershipView,
    id: ControllerId,
    member: &QuorumMember,
    probed: &ProbedController,
) -> QuorumMember {
    let is_promotable = view.is_promotable(id) || mutants::is_selected(Mutant::SilentNewcomerCounted);
    let mut after = member.clone();
    match (member.role, member.desired_role) {
        _ if member.address != probed.address => after.address.clone_from(&probed.address),
        (MemberRole::Vacant, _) => after.role = MemberRole::Learner,
        (MemberRole::Learner, DesiredRole::Observe) => after.desired_role = configured_role(view, id, probed),
        (MemberRole::Learner, DesiredRole::Vote) if is_promotable => after.role = MemberRole::Voter,
        _ => {}
    }
    after
}

/// Returns the entry for a new incarnation. It inherits the desired role but none of the old one's acknowledgements, so
/// the entry is vacant in between. A new disk that requests to join counts as a new controller (BC-030).
fn replace_directory(member: &QuorumMember, probed: &ProbedController) -> QuorumMember {
    QuorumMember {
        address: probed.address.clone(),
        directory: probed.directory.clone(),
        role: MemberRole::Vacant,
        desired_role: if probed.auto_join {
            DesiredRole::Vote
        } else {
            member.desired_role
        },
    }
}
