//! A last fault that lasts long enough for the status to have to name it.

use std::time::Duration;

use super::{Constraints, Fault, FaultKind, Plan};
use crate::rng::Rng;

const DURATION: Duration = Duration::from_secs(36);

impl Plan {
    /// Extends the safety phase of some runs by one long fault.
    pub(super) fn add_long_outage(&mut self, limits: &Constraints) {
        self.faults.retain(|fault| fault.kind != FaultKind::LongOutage);
        if !limits.draws_fault(self.seed, FaultKind::LongOutage, 80) {
            return;
        }
        let mut kinds = vec![FaultKind::FullDisk, FaultKind::PartitionBrokers];
        if self.tiering.is_some() {
            kinds.extend([
                FaultKind::StoreOutage,
                FaultKind::StoreOutage,
                FaultKind::DamageObjects,
            ]);
        }
        let mut rng = Rng::new(self.seed, "the long outage");
        self.faults.push(Fault {
            kind: *rng.pick(&kinds),
            at: self.safety,
            duration: DURATION,
            entropy: rng.next_u64(),
        });
        self.safety += DURATION;
        // The run writes several times as many objects, and some plans delete only four per request.
        self.converge_max *= 2;
        // Its manifests grow as much. One that fills the whole cache, as no broker's can, makes each read take seconds.
        if let Some(tiering) = &mut self.tiering {
            tiering.settings.index_cache_bytes *= 4;
        }
    }
}
