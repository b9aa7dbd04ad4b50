//! The quorum's invariants under any faults. Each has its own file, with a fake history that it must reject.
//!
//! They see only a [`History`], so none can depend on the quorum's implementation.

mod acknowledged_is_durable;
mod applied_in_order;
mod committed_is_durable;
mod heals;
mod leader_completeness;
mod log_matching;
mod monotonic_offsets;
mod no_crashes;
mod one_leader_per_term;
mod one_vote_per_term;
mod replayed;
mod safe_voter_changes;
mod state_machines_agree;

use crate::history::History;

pub use replayed::{Replayed, digest};

type Invariant = fn(&History) -> Result<(), String>;

/// Every invariant, by name.
pub const INVARIANTS: &[(&str, Invariant)] = &[
    ("one leader a term", one_leader_per_term::check),
    ("one vote a term", one_vote_per_term::check),
    ("log matching", log_matching::check),
    ("leader completeness", leader_completeness::check),
    ("committed is durable", committed_is_durable::check),
    ("applied in order", applied_in_order::check),
    ("state machines agree", state_machines_agree::check),
    ("offsets never back", monotonic_offsets::check),
    ("acknowledged is kept", acknowledged_is_durable::check),
    ("voters change with care", safe_voter_changes::check),
    ("nobody dies", no_crashes::check),
    ("heals", heals::check),
];

/// Returns a description of each invariant that the history violates.
pub fn violations(history: &History) -> Vec<String> {
    let checked = INVARIANTS.iter().filter_map(|(name, invariant)| {
        let reason = invariant(history).err()?;
        Some(format!("{name}: {reason}"))
    });
    checked.collect()
}
