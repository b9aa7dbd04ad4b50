//! The plans that lose acknowledged records: by more power losses than the guarantee allows, or by unclean elections.

use std::time::Duration;

use super::{Constraints, Fault, FaultKind, Feature, Plan};
use crate::rng::Rng;

/// These faults kill no broker, which could forget a loss that it has not reported yet.
const OTHER_FAULTS: [FaultKind; 6] = [
    FaultKind::Isolate,
    FaultKind::PartitionControllers,
    FaultKind::PartitionBrokers,
    FaultKind::Pause,
    FaultKind::TransferLeadership,
    FaultKind::RefuseProposals,
];

impl Plan {
    pub(super) fn exceeds_guarantee(&self, limits: &Constraints) -> bool {
        let wants_other_workload = limits.with.iter().any(|feature| *feature != Feature::Librdkafka);
        !limits.benign_faults
            && !wants_other_workload
            && limits.draws_fault(self.seed, FaultKind::ExcessPowerLoss, 60)
    }

    /// Allows unclean elections, with short timeouts.
    pub(super) fn allow_unclean(&mut self) {
        self.keep_only_clients_that_tolerate_losses();
        self.unclean = true;
        self.min_isr = 1;
        self.lag_max = Duration::from_secs(1);
        self.session_timeout = Duration::from_millis(1500);
    }

    pub(super) fn prepare_excess_power_loss(&mut self) {
        self.keep_only_clients_that_tolerate_losses();
        self.flush_every_batch = false;
        self.upgrades = false;
    }

    pub(super) fn generate_excess_power_loss(&mut self) {
        let mut rng = Rng::new(self.seed, "the excess power loss");
        let mut kinds = vec![FaultKind::ExcessPowerLoss];
        kinds.extend((0..rng.between(0, 5)).map(|_| *rng.pick(&OTHER_FAULTS)));
        for kind in kinds {
            self.faults.push(Fault {
                kind,
                at: rng.duration(Duration::from_secs(3), self.safety),
                duration: rng.duration(Duration::from_millis(50), Duration::from_secs(6)),
                entropy: rng.next_u64(),
            });
        }
    }

    fn keep_only_clients_that_tolerate_losses(&mut self) {
        self.groups = None;
        self.transactions = None;
        self.compaction = None;
        self.idempotent = 0;
        self.non_idempotent = 2;
        self.consumers = 0;
    }
}
