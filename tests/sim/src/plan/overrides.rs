//! Changes the faults or the order of events of a generated plan, and leaves its workload unchanged.

use std::time::Duration;

use super::{Constraints, Fault, Plan, ScriptedFault};
use crate::rng::Rng;

/// The time between the end of a script's last fault and the healing.
const SCRIPT_TAIL: Duration = Duration::from_millis(500);

impl Plan {
    /// Returns the seed of all that the plan leaves open: delays, the order of tasks, and the choices of clients.
    #[must_use]
    pub fn order_seed(&self) -> u64 {
        self.seed ^ self.order.rotate_left(40)
    }

    pub(super) fn restricted(mut self, limits: &Constraints) -> Self {
        if !limits.script.is_empty() {
            self.follow_script(&limits.script);
        }
        if let Some(kept) = &limits.faults {
            let faults = std::mem::take(&mut self.faults).into_iter().enumerate();
            let kept = faults.filter(|(index, _)| kept.contains(index));
            self.faults = kept.map(|(_, fault)| fault).collect();
        }
        self.safety = self.safety.min(limits.safety_max.unwrap_or(Duration::MAX));
        self
    }

    fn follow_script(&mut self, script: &[ScriptedFault]) {
        let mut rng = Rng::new(self.seed, "script");
        self.faults.clear();
        self.safety = Duration::ZERO;
        for scripted in script {
            self.faults.push(Fault {
                kind: scripted.kind,
                at: scripted.at,
                duration: scripted.duration,
                entropy: scripted.draw_entropy(&mut rng, self.topology.brokers as u64),
            });
            self.safety = self.safety.max(scripted.at + scripted.duration + SCRIPT_TAIL);
        }
    }
}
