//! A leader and what it sees, step by step.

use ids::ControllerId;

use super::seats::{Claim, Part, Seat, Sighting, Situation};
use super::steps::{Step, next};
use super::wishes::{Change, Wish};
use crate::refusal::Refusal;

const NOTHING: [&str; 0] = [];

fn on(directory: &str) -> Sighting {
    Sighting {
        directory: directory.into(),
        ..Sighting::default()
    }
}

fn joining(directory: &str) -> Sighting {
    Sighting {
        auto_join: true,
        ..on(directory)
    }
}

/// So many static voters, which all answer; the first leads.
fn quorum(voters: i32) -> Situation {
    let ids = || (1..=voters).map(ControllerId);
    let seat = Seat {
        address: String::new(),
        directory: "old".into(),
        part: Part::Voter,
        claim: Claim::Vote,
    };
    Situation {
        leader: ControllerId(1),
        seats: ids().map(|id| (id, seat.clone())).collect(),
        listed: ids().collect(),
        is_listed_only: true,
        answering: ids().collect(),
        steady: [].into(),
        sighted: [].into(),
    }
}

impl Situation {
    fn put(&mut self, id: ControllerId, seat: Option<Seat>) {
        self.seats.remove(&id);
        self.seats.extend(seat.map(|seat| (id, seat)));
    }

    /// Takes every step that is due.
    fn steps(&mut self) -> Vec<String> {
        let mut taken = Vec::new();
        while let Some(Step::Seat(id, seat)) = next(self) {
            taken.push(match &seat {
                Some(seat) => format!("{id} {} {:?} {:?}", seat.directory, seat.part, seat.claim),
                None => format!("{id} is forgotten"),
            });
            self.put(id, seat);
        }
        taken
    }

    fn sees(&mut self, id: i32, seen: Sighting) -> Vec<String> {
        self.sighted.insert(ControllerId(id), Some(seen));
        self.steps()
    }

    fn misses(&mut self, id: i32) -> Vec<String> {
        self.answering.remove(&ControllerId(id));
        self.sighted.insert(ControllerId(id), None);
        self.steps()
    }

    fn fills(&mut self, id: i32) -> Vec<String> {
        self.answering.insert(ControllerId(id));
        self.steady.insert(ControllerId(id));
        self.steps()
    }

    fn is_asked(&mut self, change: Change, id: i32, directory: &str) -> Result<Vec<String>, Refusal> {
        let wish = Wish {
            change,
            controller: ControllerId(id),
            directory: Some(directory.into()),
        };
        self.put(wish.controller, wish.judge(self)?);
        Ok(self.steps())
    }

    #[track_caller]
    fn refuses(&mut self, change: Change, id: i32, directory: &str, words: &str) {
        let refusal = format!("{:?}", self.is_asked(change, id, directory).unwrap_err());
        assert!(refusal.contains(words), "{refusal}");
    }
}

#[test]
fn a_newcomer_votes_only_when_it_has_caught_up_and_still_answers() {
    let mut now = quorum(1);
    assert_eq!(now.sees(2, joining("new")), ["2 new Learner Vote"]);
    now.steady.insert(ControllerId(2));
    assert_eq!(now.steps(), NOTHING, "no heartbeat is answered");
    now.misses(2);
    assert_eq!(now.fills(2), NOTHING, "it did not answer when it was looked for");
    assert_eq!(now.sees(2, joining("new")), ["2 new Voter Vote"]);
}

#[test]
fn an_observer_waits_to_be_added_and_is_forgotten_when_it_goes() {
    let mut now = quorum(3);
    now.refuses(Change::Add, 4, "new", "StaticVoters");
    assert_eq!(now.sees(4, on("new")), ["4 new Learner Observe"]);
    now.refuses(Change::Add, 5, "new", "does not follow");
    now.answering.insert(ControllerId(4));
    now.refuses(Change::Add, 4, "new", "not caught up");
    assert_eq!(now.fills(4), NOTHING);
    now.refuses(Change::Add, 4, "other", "has directory new");
    assert_eq!(now.clone().misses(4), ["4 is forgotten"]);
    assert_eq!(now.is_asked(Change::Add, 4, "new").unwrap(), ["4 new Voter Vote"]);
    now.refuses(Change::Add, 4, "other", "DuplicateVoter");
}

#[test]
fn one_that_was_removed_stays_out_whatever_is_configured() {
    let mut now = quorum(3);
    now.refuses(Change::Remove, 3, "other", "VoterNotFound");
    assert_eq!(
        now.is_asked(Change::Remove, 3, "old").unwrap(),
        ["3 old Learner Removed"]
    );
    now.refuses(Change::Remove, 3, "old", "VoterNotFound");
    assert_eq!(now.misses(3), ["3 old Vacant Removed"]);
    assert_eq!(now.sees(3, joining("old")), ["3 old Learner Removed"]);
    assert_eq!(now.fills(3), NOTHING);
    now.misses(3);
    assert_eq!(
        now.sees(3, on("new")),
        ["3 new Vacant Removed", "3 new Learner Removed"]
    );
    assert_eq!(
        now.sees(3, joining("next")),
        ["3 next Vacant Vote", "3 next Learner Vote"]
    );
}

#[test]
fn a_new_disk_takes_the_seat_of_a_silent_one_while_the_others_can_go_on() {
    let mut now = quorum(3);
    assert_eq!(now.sees(3, on("new")), NOTHING, "the old one answers");
    now.misses(2);
    now.misses(3);
    assert_eq!(now.sees(3, on("new")), NOTHING, "the leader would be alone");
    assert_eq!(now.fills(2), ["3 new Vacant Vote", "3 new Learner Vote"]);
    assert_eq!(now.fills(3), ["3 new Voter Vote"]);
    now.misses(3);
    let former = Sighting {
        believes_in_a_vote: true,
        ..joining("old")
    };
    assert_eq!(now.sees(3, former.clone()), NOTHING);
    assert_eq!(now.sees(4, former), NOTHING);
}

#[test]
fn no_removal_takes_the_majority_and_a_leader_hands_over_first() {
    quorum(1).refuses(Change::Remove, 1, "old", "the only voter");
    let mut now = quorum(3);
    now.misses(3);
    now.refuses(Change::Remove, 2, "old", "no majority");
    now.is_asked(Change::Remove, 3, "old").unwrap();
    assert_eq!(now.is_asked(Change::Remove, 1, "old").unwrap(), NOTHING);
    assert_eq!(next(&now), Some(Step::HandOver));
    now.refuses(Change::Remove, 2, "old", "no majority");
    now.leader = ControllerId(2);
    assert_eq!(now.steps(), ["1 old Learner Removed"]);
}

#[test]
fn only_one_that_is_gone_for_good_is_unregistered() {
    let mut now = quorum(3);
    now.refuses(Change::Unregister, 3, "", "is a voter");
    now.is_asked(Change::Remove, 3, "old").unwrap();
    now.refuses(Change::Unregister, 3, "", "still runs");
    now.misses(3);
    now.refuses(Change::Unregister, 3, "", "controller.quorum.voters");
    now.listed.clear();
    now.is_asked(Change::Unregister, 3, "").unwrap();
    now.refuses(Change::Unregister, 3, "", "ControllerNotRegistered");
}
