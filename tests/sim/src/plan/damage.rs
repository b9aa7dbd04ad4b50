//! The scrub of the runs that damage files.

use std::time::Duration;

use super::{FaultKind, Plan};
use crate::rng::Rng;

impl Plan {
    /// Returns true if a fault may damage a broker's files. Only such a run has a scrub.
    #[must_use]
    pub fn has_damage(&self) -> bool {
        use FaultKind::{BitRot, DamageFile, RepairCrash, RotReplicas};
        let mut kinds = self.faults.iter().map(|fault| fault.kind);
        kinds.any(|kind| matches!(kind, BitRot | DamageFile | RotReplicas | RepairCrash))
    }

    /// Returns `log.scrub.interval.ms`. With the longest one, other faults meet damage that no broker has noticed.
    #[must_use]
    pub fn scrub_interval(&self) -> Duration {
        Duration::from_secs(*Rng::new(self.seed, "scrub").pick(&[1, 3, 8]))
    }
}
