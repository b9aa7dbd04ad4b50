//! What operators ask about the voters, and why not (R1.42, R5.12, R5.13).

use ids::ControllerId;

use super::seats::{Claim, Part, Seat, Seats, Situation};
use crate::refusal::Refusal;

/// What is to become of a controller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// It gets a vote.
    Add,
    /// It loses its vote, until it is added.
    Remove,
    /// It has none, and is forgotten.
    Unregister,
}

/// What an operator asks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Wish {
    /// What.
    pub change: Change,
    /// Of whom.
    pub controller: ControllerId,
    /// Of which incarnation; `None` is the one that has the seat.
    pub directory: Option<String>,
}

impl Wish {
    /// The controller's seat once the wish is written down.
    ///
    /// # Errors
    /// Why it is not granted.
    pub fn judge(&self, now: &Situation) -> Result<Option<Seat>, Refusal> {
        let (id, seat) = (self.controller, now.seats.get(&self.controller));
        match self.change {
            Change::Unregister => unregister(now, id, seat).map(|()| None),
            _ if seat.is_none() && is_static(now) => Err(Refusal::StaticVoters(id)),
            Change::Add => self.add(now, seat).map(Some),
            Change::Remove => self.remove(now, seat).map(Some),
        }
    }

    /// Whether it is written down, and the votes have followed.
    #[must_use]
    pub fn is_fulfilled(&self, seats: &Seats) -> bool {
        let seat = seats.get(&self.controller);
        match self.change {
            Change::Add => seat.is_some_and(|seat| (seat.part, seat.claim) == (Part::Voter, Claim::Vote)),
            Change::Remove => !seat.is_some_and(Seat::counts),
            Change::Unregister => seat.is_none(),
        }
    }

    /// Why this seat is not the one that is meant, if it is not.
    fn other_than(&self, seat: &Seat) -> Option<String> {
        let given = self
            .directory
            .as_ref()
            .filter(|given| **given != seat.directory)?;
        Some(format!(
            "controller {} has directory {}, not {given}",
            self.controller, seat.directory
        ))
    }

    fn add(&self, now: &Situation, seat: Option<&Seat>) -> Result<Seat, Refusal> {
        let id = self.controller;
        if self.is_fulfilled(&now.seats) {
            return Err(Refusal::DuplicateVoter(id));
        }
        let Some(seat) = seat.filter(|_| now.answering.contains(&id)) else {
            return Err(Refusal::VotersNotYet(format!(
                "controller {id} does not follow the quorum; start it with controller.quorum.bootstrap.servers, and see its log"
            )));
        };
        if let Some(why) = self.other_than(seat) {
            return Err(Refusal::VotersNotYet(why));
        }
        if seat.part != Part::Voter && !now.is_fit(id) {
            return Err(Refusal::VotersNotYet(format!(
                "controller {id} has not caught up yet"
            )));
        }
        let claim = Claim::Vote;
        Ok(Seat {
            claim,
            ..seat.clone()
        })
    }

    fn remove(&self, now: &Situation, seat: Option<&Seat>) -> Result<Seat, Refusal> {
        let id = self.controller;
        let Some(seat) = seat.filter(|seat| seat.counts()) else {
            return Err(Refusal::VoterNotFound(format!("controller {id} has no vote")));
        };
        if let Some(why) = self.other_than(seat) {
            return Err(Refusal::VoterNotFound(why));
        }
        if !now
            .seats
            .iter()
            .any(|(other, seat)| *other != id && seat.counts())
        {
            return Err(Refusal::VoterNotFound(format!(
                "controller {id} is the only voter"
            )));
        }
        if !now.goes_on_with(|other, seat| other != id && seat.claim == Claim::Vote) {
            return Err(Refusal::VotersNotYet(format!(
                "without controller {id} no majority of the voters answers; first bring back those that are silent, or remove them"
            )));
        }
        let claim = Claim::Removed;
        Ok(Seat {
            claim,
            ..seat.clone()
        })
    }
}

/// A quorum is what Kafka calls static until the first controller comes or goes.
fn is_static(now: &Situation) -> bool {
    now.is_listed_only && now.seats.keys().eq(&now.listed) && now.seats.values().all(Seat::counts)
}

fn unregister(now: &Situation, id: ControllerId, seat: Option<&Seat>) -> Result<(), Refusal> {
    let why = match seat.ok_or(Refusal::ControllerNotRegistered(id))? {
        seat if seat.counts() => "is a voter; remove it first",
        _ if now.answering.contains(&id) => "still runs; stop it first",
        _ if now.listed.contains(&id) => {
            "would be counted on again; take it out of controller.quorum.voters first"
        }
        _ => return Ok(()),
    };
    Err(Refusal::InvalidRequest(format!("controller {id} {why}")))
}
