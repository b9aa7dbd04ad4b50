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
    /// The log may be complete. Its broker has crashed, or it is in the ISR but still being added.
    Unproven,
    /// The log is new, is being copied, or has lost records.
    Incomplete,
}

impl Distrust {
    /// Returns the word that stands for the reason in a checkpoint.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Unproven => "unproven",
            Self::Incomplete => "incomplete",
        }
    }

    /// Returns what a start knows of a log. `stored` is `None` after a crash, and otherwise has the reason that the clean
    /// shutdown has stored, if any.
    #[must_use]
    pub fn at_start(stored: Option<Option<&str>>) -> Option<Self> {
        match stored {
            None => Some(Self::Unproven),
            Some(_) if mutants::is_selected(Mutant::RestartRestoresTrust) => None,
            Some(None) => None,
            Some(Some(name)) if name == Self::Unproven.name() => Some(Self::Unproven),
            Some(Some(_)) => Some(Self::Incomplete),
        }
    }

    /// Returns what remains once the partition has this state.
    ///
    /// Without a leader, the ISR may only name its last member. A replica that is being added does not count towards the
    /// number of copies that a record must have, so after a rollback it proves nothing about later records.
    #[must_use]
    pub fn in_state(self, state: &Partition, me: BrokerId, has_gap: bool) -> Option<Self> {
        if state.leader.is_none() || !state.isr.contains(&me) || has_gap {
            return Some(self);
        }
        state.adding_replicas.contains(&me).then_some(Self::Unproven)
    }
}
