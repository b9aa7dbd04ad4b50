//! Tests of the leader's membership changes, step by step.

use std::time::Duration;

use ids::ControllerId;

use super::members::{DesiredRole, MemberRole, MembershipView, ProbedController, QuorumMember};
use super::reconcile::{ReconcileStep, next_step};
use super::requests::{VoterChange, VoterRequest};
use crate::refusal::Refusal;

const NOTHING: [&str; 0] = [];

fn probed_on(directory: &str) -> ProbedController {
    ProbedController {
        directory: directory.into(),
        is_at_known_address: true,
        ..ProbedController::default()
    }
}

fn joining(directory: &str) -> ProbedController {
    ProbedController {
        auto_join: true,
        ..probed_on(directory)
    }
}

/// Returns a quorum of responsive static voters, led by the first.
fn quorum(voters: i32) -> MembershipView {
    let ids = || (1..=voters).map(ControllerId);
    let member = QuorumMember {
        address: String::new(),
        directory: "old".into(),
        role: MemberRole::Voter,
        desired_role: DesiredRole::Vote,
    };
    MembershipView {
        leader: ControllerId(1),
        members: ids().map(|id| (id, member.clone())).collect(),
        static_voters: ids().collect(),
        is_static_config: true,
        responsive: ids().collect(),
        absent_for: [].into(),
        caught_up: [].into(),
        probed: [].into(),
    }
}

impl MembershipView {
    fn set_member(&mut self, id: ControllerId, member: Option<QuorumMember>) {
        self.members.remove(&id);
        self.members.extend(member.map(|member| (id, member)));
    }

    /// Applies every pending step.
    fn reconcile(&mut self) -> Vec<String> {
        let mut taken = Vec::new();
        while let Some(ReconcileStep::SetMember(id, member)) = next_step(self) {
            taken.push(match &member {
                Some(member) => format!(
                    "{id} {} {:?} {:?}",
                    member.directory, member.role, member.desired_role
                ),
                None => format!("{id} is forgotten"),
            });
            self.set_member(id, member);
        }
        taken
    }

    fn probe_finds(&mut self, id: i32, probed: ProbedController) -> Vec<String> {
        self.probed.insert(ControllerId(id), Some(probed));
        self.reconcile()
    }

    fn probe_fails(&mut self, id: i32) -> Vec<String> {
        self.responsive.remove(&ControllerId(id));
        self.probed.insert(ControllerId(id), None);
        self.reconcile()
    }

    fn stays_absent(&mut self, id: i32, seconds: u64) -> Vec<String> {
        self.absent_for
            .insert(ControllerId(id), Duration::from_secs(seconds));
        self.reconcile()
    }

    fn catch_up(&mut self, id: i32) -> Vec<String> {
        self.responsive.insert(ControllerId(id));
        self.caught_up.insert(ControllerId(id));
        self.reconcile()
    }

    fn request(&mut self, change: VoterChange, id: i32, directory: &str) -> Result<Vec<String>, Refusal> {
        let request = VoterRequest {
            change,
            controller: ControllerId(id),
            directory: Some(directory.into()),
        };
        self.set_member(request.controller, request.validate(self)?);
        Ok(self.reconcile())
    }

    #[track_caller]
    fn assert_rejected(&mut self, change: VoterChange, id: i32, directory: &str, expected: &str) {
        let refusal = format!("{:?}", self.request(change, id, directory).unwrap_err());
        assert!(refusal.contains(expected), "{refusal}");
    }
}

#[test]
fn learner_is_promoted_only_when_caught_up_and_responsive() {
    let mut view = quorum(1);
    assert_eq!(view.probe_finds(2, joining("new")), ["2 new Learner Vote"]);
    view.caught_up.insert(ControllerId(2));
    assert_eq!(view.reconcile(), NOTHING, "no heartbeat gets a response");
    view.probe_fails(2);
    assert_eq!(view.catch_up(2), NOTHING, "it did not respond to the probe");
    assert_eq!(view.probe_finds(2, joining("new")), ["2 new Voter Vote"]);
}

#[test]
fn observer_waits_to_be_added_and_is_dropped_when_it_leaves() {
    let mut view = quorum(3);
    view.assert_rejected(VoterChange::Add, 4, "new", "StaticVoters");
    assert_eq!(view.probe_finds(4, probed_on("new")), ["4 new Learner Observe"]);
    view.assert_rejected(
        VoterChange::Add,
        5,
        "new",
        "is not replicating from the quorum leader",
    );
    view.responsive.insert(ControllerId(4));
    view.assert_rejected(VoterChange::Add, 4, "new", "not caught up");
    assert_eq!(view.catch_up(4), NOTHING);
    view.assert_rejected(VoterChange::Add, 4, "other", "has directory new");
    assert_eq!(view.clone().probe_fails(4), ["4 is forgotten"]);
    assert_eq!(
        view.request(VoterChange::Add, 4, "new").unwrap(),
        ["4 new Voter Vote"]
    );
    view.assert_rejected(VoterChange::Add, 4, "other", "DuplicateVoter");
}

#[test]
fn removed_voter_stays_removed_regardless_of_configuration() {
    let mut view = quorum(3);
    view.assert_rejected(VoterChange::Remove, 3, "other", "VoterNotFound");
    assert_eq!(
        view.request(VoterChange::Remove, 3, "old").unwrap(),
        ["3 old Learner Removed"]
    );
    view.assert_rejected(VoterChange::Remove, 3, "old", "VoterNotFound");
    assert_eq!(view.probe_fails(3), ["3 old Vacant Removed"]);
    assert_eq!(view.probe_finds(3, joining("old")), ["3 old Learner Removed"]);
    assert_eq!(view.catch_up(3), NOTHING);
    view.probe_fails(3);
    assert_eq!(
        view.probe_finds(3, probed_on("new")),
        ["3 new Vacant Removed", "3 new Learner Removed"]
    );
    assert_eq!(
        view.probe_finds(3, joining("next")),
        ["3 next Vacant Vote", "3 next Learner Vote"]
    );
}

#[test]
fn new_disk_replaces_an_unresponsive_voter_only_while_a_majority_remains() {
    let mut view = quorum(3);
    assert_eq!(
        view.probe_finds(3, probed_on("new")),
        NOTHING,
        "the old one answers"
    );
    view.probe_fails(2);
    view.probe_fails(3);
    assert_eq!(
        view.probe_finds(3, probed_on("new")),
        NOTHING,
        "the leader would be alone"
    );
    assert_eq!(view.catch_up(2), ["3 new Vacant Vote", "3 new Learner Vote"]);
    assert_eq!(view.catch_up(3), ["3 new Voter Vote"]);
    view.probe_fails(3);
    let former = ProbedController {
        claims_to_be_voter: true,
        ..joining("old")
    };
    assert_eq!(view.probe_finds(3, former.clone()), NOTHING);
    assert_eq!(view.probe_finds(4, former), NOTHING);
}

fn elsewhere(directory: &str) -> ProbedController {
    ProbedController {
        address: "elsewhere:9093".into(),
        is_at_known_address: false,
        ..probed_on(directory)
    }
}

#[test]
fn new_disk_at_another_address_waits_until_the_voter_had_time_to_restart() {
    let mut view = quorum(3);
    view.probe_fails(2);
    assert_eq!(view.probe_finds(2, elsewhere("new")), NOTHING);
    assert_eq!(view.stays_absent(2, 9), NOTHING);
    assert_eq!(
        view.stays_absent(2, 10),
        ["2 new Vacant Vote", "2 new Learner Vote"]
    );
}

#[test]
fn process_that_ran_beside_the_voter_waits_five_minutes_or_for_the_operator() {
    let mut view = quorum(3);
    view.probe_fails(2);
    let duplicate = ProbedController {
        is_duplicate: true,
        ..elsewhere("new")
    };
    assert_eq!(view.probe_finds(2, duplicate), NOTHING);
    assert_eq!(view.stays_absent(2, 299), NOTHING);
    assert_eq!(
        view.clone().stays_absent(2, 300),
        ["2 new Vacant Vote", "2 new Learner Vote"]
    );
    assert_eq!(
        view.request(VoterChange::Remove, 2, "old").unwrap(),
        [
            "2 old Learner Removed",
            "2 new Vacant Removed",
            "2 new Learner Removed"
        ]
    );
}

#[test]
fn voter_moves_with_its_disk_without_waiting() {
    let mut view = quorum(3);
    view.probe_fails(2);
    assert_eq!(view.probe_finds(2, elsewhere("old")), ["2 old Voter Vote"]);
    assert_eq!(view.members[&ControllerId(2)].address, "elsewhere:9093");
}

#[test]
fn removal_keeps_a_majority_and_a_removed_leader_transfers_leadership_first() {
    quorum(1).assert_rejected(VoterChange::Remove, 1, "old", "the only voter");
    let mut view = quorum(3);
    view.probe_fails(3);
    view.assert_rejected(VoterChange::Remove, 2, "old", "no majority");
    view.request(VoterChange::Remove, 3, "old").unwrap();
    assert_eq!(view.request(VoterChange::Remove, 1, "old").unwrap(), NOTHING);
    assert_eq!(next_step(&view), Some(ReconcileStep::TransferLeadership));
    view.assert_rejected(VoterChange::Remove, 2, "old", "no majority");
    view.leader = ControllerId(2);
    assert_eq!(view.reconcile(), ["1 old Learner Removed"]);
}

#[test]
fn only_a_removed_stopped_and_unlisted_controller_can_be_unregistered() {
    let mut view = quorum(3);
    view.assert_rejected(VoterChange::Unregister, 3, "", "is a voter");
    view.request(VoterChange::Remove, 3, "old").unwrap();
    view.assert_rejected(VoterChange::Unregister, 3, "", "is still running");
    view.probe_fails(3);
    view.assert_rejected(VoterChange::Unregister, 3, "", "controller.quorum.voters");
    view.static_voters.clear();
    view.request(VoterChange::Unregister, 3, "").unwrap();
    view.assert_rejected(VoterChange::Unregister, 3, "", "ControllerNotRegistered");
}
