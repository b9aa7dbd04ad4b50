//! Validates operators' requests to change the voters (R1.42, R5.12, R5.13).

use ids::ControllerId;

use super::members::{DesiredRole, MemberRole, MembershipView, QuorumMember, QuorumMembers};
use crate::refusal::Refusal;

/// A requested change to a controller's membership.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VoterChange {
    /// Makes the controller a voter.
    Add,
    /// Demotes the controller until it is added again.
    Remove,
    /// Deletes the entry of a controller that is not a voter.
    Unregister,
}

/// An operator's request to change the voters.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VoterRequest {
    pub change: VoterChange,
    pub controller: ControllerId,
    /// The directory ID of the intended incarnation; `None` means the current member.
    pub directory: Option<String>,
}

impl VoterRequest {
    /// Validates the request and returns the controller's new entry.
    ///
    /// # Errors
    /// The reason why the request is rejected.
    pub fn validate(&self, view: &MembershipView) -> Result<Option<QuorumMember>, Refusal> {
        let id = self.controller;
        let member = view.members.get(&self.controller);
        match self.change {
            VoterChange::Unregister => validate_unregister(view, id, member).map(|()| None),
            _ if member.is_none() && is_static(view) => Err(Refusal::StaticVoters(id)),
            VoterChange::Add => self.validate_add(view, member).map(Some),
            VoterChange::Remove => self.validate_remove(view, member).map(Some),
        }
    }

    /// Returns true if the change is recorded and the actual role matches it.
    #[must_use]
    pub fn is_complete(&self, members: &QuorumMembers) -> bool {
        let member = members.get(&self.controller);
        match self.change {
            VoterChange::Add => member.is_some_and(|member| {
                (member.role, member.desired_role) == (MemberRole::Voter, DesiredRole::Vote)
            }),
            VoterChange::Remove => !member.is_some_and(QuorumMember::is_or_will_be_voter),
            VoterChange::Unregister => member.is_none(),
        }
    }

    /// Returns an error message if the request names another directory than the member's.
    fn directory_mismatch(&self, member: &QuorumMember) -> Option<String> {
        let given = self
            .directory
            .as_ref()
            .filter(|given| **given != member.directory)?;
        Some(format!(
            "controller {} has directory {}, not {given}",
            self.controller, member.directory
        ))
    }

    fn validate_add(
        &self,
        view: &MembershipView,
        member: Option<&QuorumMember>,
    ) -> Result<QuorumMember, Refusal> {
        let id = self.controller;
        if self.is_complete(&view.members) {
            return Err(Refusal::DuplicateVoter(id));
        }
        let member = match member {
            Some(member) if view.responsive.contains(&id) => member,
            _ => {
                return Err(Refusal::VotersNotYet(format!(
                    "controller {id} is not replicating from the quorum leader; start it with \
                 controller.quorum.bootstrap.servers, and check its log"
                )));
            }
        };
        if let Some(reason) = self.directory_mismatch(member) {
            return Err(Refusal::VotersNotYet(reason));
        }
        if member.role != MemberRole::Voter && !view.is_promotable(id) {
            return Err(Refusal::VotersNotYet(format!(
                "controller {id} has not caught up yet"
            )));
        }
        let desired_role = DesiredRole::Vote;
        Ok(QuorumMember {
            desired_role,
            ..member.clone()
        })
    }

    fn validate_remove(
        &self,
        view: &MembershipView,
        member: Option<&QuorumMember>,
    ) -> Result<QuorumMember, Refusal> {
        let id = self.controller;
        let Some(member) = member.filter(|member| member.is_or_will_be_voter()) else {
            return Err(Refusal::VoterNotFound(format!("controller {id} is not a voter")));
        };
        if let Some(reason) = self.directory_mismatch(member) {
            return Err(Refusal::VoterNotFound(reason));
        }
        if !view
            .members
            .iter()
            .any(|(other, member)| *other != id && member.is_or_will_be_voter())
        {
            return Err(Refusal::VoterNotFound(format!(
                "controller {id} is the only voter"
            )));
        }
        if !view.has_majority_with(|other, member| other != id && member.desired_role == DesiredRole::Vote) {
            return Err(Refusal::VotersNotYet(format!(
                "without controller {id}, no majority of the voters would be reachable; first restore \
                 or remove the unresponsive voters"
            )));
        }
        let desired_role = DesiredRole::Removed;
        Ok(QuorumMember {
            desired_role,
            ..member.clone()
        })
    }
}

/// Returns true if the quorum is static in Kafka's sense, which lasts until the first controller joins or leaves.
fn is_static(view: &MembershipView) -> bool {
    view.is_static_config
        && view.members.keys().eq(&view.static_voters)
        && view.members.values().all(QuorumMember::is_or_will_be_voter)
}

fn validate_unregister(
    view: &MembershipView,
    id: ControllerId,
    member: Option<&QuorumMember>,
) -> Result<(), Refusal> {
    let reason = match member.ok_or(Refusal::ControllerNotRegistered(id))? {
        member if member.is_or_will_be_voter() => "is a voter; remove it first",
        _ if view.responsive.contains(&id) => "is still running; stop it first",
        _ if view.static_voters.contains(&id) => {
            "would become a voter again; remove it from controller.quorum.voters first"
        }
        _ => return Ok(()),
    };
    Err(Refusal::InvalidRequest(format!("controller {id} {reason}")))
}
