//! The one change that a leader makes next, so that votes follow claims and seats follow their controllers.

use ids::ControllerId;

use super::seats::{Claim, Part, Seat, Sighting, Situation};
use crate::mutants::{self, Mutant};

/// What a leader does next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// This is a controller's seat from now on; `None` forgets it.
    Seat(ControllerId, Option<Seat>),
    /// The leader itself was removed: another one takes its vote.
    HandOver,
}

/// The next step, if any is due and safe.
#[must_use]
pub fn next(now: &Situation) -> Option<Step> {
    let mut seated = now.seats.iter();
    let mut strangers = now.sighted.iter().filter(|(id, _)| !now.seats.contains_key(id));
    let is_removed = now.seats.get(&now.leader)?.claim != Claim::Vote;
    seated
        .find_map(|(id, seat)| for_seat(now, *id, seat))
        .or_else(|| strangers.find_map(|(id, seen)| welcome(now, *id, seen.as_ref()?)))
        .or_else(|| is_removed.then_some(Step::HandOver))
}

fn welcome(now: &Situation, id: ControllerId, seen: &Sighting) -> Option<Step> {
    let seat = Seat {
        address: seen.address.clone(),
        directory: seen.directory.clone(),
        part: Part::Learner,
        claim: configured(now, id, seen),
    };
    (!seen.believes_in_a_vote).then_some(Step::Seat(id, Some(seat)))
}

/// The claim of one of whom no operator has spoken.
fn configured(now: &Situation, id: ControllerId, seen: &Sighting) -> Claim {
    match seen.is_listed || seen.auto_join || now.listed.contains(&id) {
        true => Claim::Vote,
        false => Claim::Observe,
    }
}

fn for_seat(now: &Situation, id: ControllerId, seat: &Seat) -> Option<Step> {
    let is_spared = || seat.part != Part::Voter || now.goes_on_with(|other, _| other != id);
    let is_silent = !now.answering.contains(&id);
    let playing = |part| Seat { part, ..seat.clone() };
    if seat.part == Part::Voter && seat.claim != Claim::Vote && id != now.leader && is_spared() {
        return Some(Step::Seat(id, Some(playing(Part::Learner))));
    }
    let after = match now.sighted.get(&id)? {
        Some(seen) if seen.directory == seat.directory => Some(present(now, id, seat, seen)),
        Some(seen) if is_silent && !seen.believes_in_a_vote && is_spared() => Some(succeeded(seat, seen)),
        None if is_silent && seat.part != Part::Voter => match seat.claim {
            Claim::Vote => return None,
            Claim::Observe => None,
            Claim::Removed => Some(playing(Part::Vacant)),
        },
        Some(_) | None => return None,
    };
    (after.as_ref() != Some(seat)).then_some(Step::Seat(id, after))
}

/// The seat of one that is there on its own disk, with one thing changed at most.
fn present(now: &Situation, id: ControllerId, seat: &Seat, seen: &Sighting) -> Seat {
    let is_fit = now.is_fit(id) || mutants::is_selected(Mutant::SilentNewcomerCounted);
    let mut after = seat.clone();
    match (seat.part, seat.claim) {
        _ if seat.address != seen.address => after.address.clone_from(&seen.address),
        (Part::Vacant, _) => after.part = Part::Learner,
        (Part::Learner, Claim::Observe) => after.claim = configured(now, id, seen),
        (Part::Learner, Claim::Vote) if is_fit => after.part = Part::Voter,
        _ => {}
    }
    after
}

/// A new incarnation inherits the claim, and nothing that the old one had acknowledged: the seat is vacant in between. A new disk
/// that asks to join is a new controller (BC-030).
fn succeeded(seat: &Seat, seen: &Sighting) -> Seat {
    Seat {
        address: seen.address.clone(),
        directory: seen.directory.clone(),
        part: Part::Vacant,
        claim: if seen.auto_join { Claim::Vote } else { seat.claim },
    }
}
