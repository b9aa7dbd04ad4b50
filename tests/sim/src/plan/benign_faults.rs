//! A plan with many faults but no lost host, under the default timeouts.

use std::time::Duration;

use super::{Constraints, Fault, FaultKind, Plan};
use crate::network::LinkProfile;
use crate::rng::Rng;

/// Minimum and maximum, in milliseconds.
type RangeMs = (u64, u64);

/// Each kind with its duration and the gap before it repeats. A kind never overlaps itself, and kinds are independent.
const BENIGN_FAULTS: [(FaultKind, RangeMs, RangeMs); 6] = [
    (FaultKind::Pause, (1_000, 2_000), (500, 4_000)),
    (FaultKind::SlowDisk, (1_000, 6_000), (500, 8_000)),
    (FaultKind::PartitionHosts, (1_000, 12_000), (4_000, 10_000)),
    (FaultKind::BusyController, (200, 12_000), (5_000, 30_000)),
    (FaultKind::TransferLeadership, (50, 50), (5_000, 30_000)),
    (FaultKind::RestartHalf, (200, 4_000), (10_000, 30_000)),
];

impl Plan {
    /// Turns the plan into one minute of benign faults.
    pub(super) fn generate_benign_faults(&mut self, limits: &Constraints) {
        let mut rng = Rng::new(self.seed, "trouble");
        let millis = Duration::from_millis;
        if limits.topology.is_none() {
            self.topology.brokers = *rng.pick(&[3, 3, 4, 5, 7]);
            self.replication = 3;
        }
        self.has_benign_faults = true;
        self.witnesses = true;
        self.has_fast_fencing = true;
        self.upgrades = false;
        self.unclean = false;
        self.groups = None;
        self.transactions = None;
        self.compaction = None;
        self.heartbeat_interval = millis(2_000);
        self.session_timeout = millis(9_000);
        self.safety = millis(60_000);
        self.produce_interval = millis(200);
        self.refused_per_mille = 0;
        // Processes that wait for a CPU delay every message.
        let delay_max = millis(*rng.pick(&[1, 10, 40]));
        self.link_profile = LinkProfile {
            delay_max,
            ..LinkProfile::RELIABLE
        };
        self.faults.clear();
        for (kind, duration, gap) in BENIGN_FAULTS {
            let mut at = millis(3_000 + rng.between(0, gap.1));
            while at < self.safety {
                let duration = millis(rng.between(duration.0, duration.1));
                let entropy = rng.next_u64();
                self.faults.push(Fault {
                    kind,
                    at,
                    duration,
                    entropy,
                });
                at += duration + millis(rng.between(gap.0, gap.1));
            }
        }
        self.faults.sort_by_key(|fault| fault.at);
    }
}
