//! The rule by which a log counts in an election: it has been in the ISR since it was created, and since it may last have
//! lost records.
//!
//! The broker keeps this for each log across graceful restarts, because the metadata forgets it in a rollback, and never
//! learns of a file that is removed. A log that does not count is elected only after a comparison with the others.

use ids::BrokerId;
use metadata::image::Partition;

use crate::mutants::{self, Mutant};

/// The reason why a log does not count, in ascending order of certainty.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Distrust {
    /// The broker has crashed, and may have lost power.
    Crashed,
    /// The log is new, is being copied, or has lost records.
    Incomplete,
}

impl Distrust {
    /// Returns the word that stands for the reason in a checkpoint.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Crashed => "crashed",
            Self::Incomplete => "incomplete",
        }
    }

    /// Returns what a start knows of a log. `stored` is `None` after a crash, and otherwise has the reason that the clean
    /// shutdown has stored, if any.
    #[must_use]
    pub fn at_start(stored: Option<Option<&str>>) -> Option<Self> {
        match stored {
            None => Some(Self::Crashed),
            Some(_) if mutants::is_selected(Mutant::RestartRestoresTrust) => None,
            Some(None) => None,
            Some(Some(name)) if name == Self::Crashed.name() => Some(Self::Crashed),
            Some(Some(_)) => Some(Self::Incomplete),
        }
    }
}

/// Returns true if the partition's state proves that the log on `me` has every committed record.
///
/// Without a leader, the ISR may only name its last member. A replica that is being added does not count yet, because it
/// does not count towards the number of copies that a record must have.
#[must_use]
pub fn is_proven_complete(state: &Partition, me: BrokerId, has_gap: bool) -> bool {
    state.leader.is_some() && state.isr.contains(&me) && !state.adding_replicas.contains(&me) && !has_gap
}
