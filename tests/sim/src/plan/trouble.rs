//! A run in which much is wrong and no host is lost, under the times that the product has by default.

use std::time::Duration;

use super::{Fault, FaultKind, Limits, Plan};
use crate::chance::Chance;
use crate::network::Weather;

/// The least and the most, in milliseconds.
type Between = (u64, u64);

/// Each kind comes again and again, never twice at a time, and regardless of the others: how long it lasts and how long it
/// stays away then.
const TROUBLES: [(FaultKind, Between, Between); 6] = [
    (FaultKind::Pause, (1_000, 2_000), (500, 4_000)),
    (FaultKind::SlowDisk, (1_000, 6_000), (500, 8_000)),
    (FaultKind::CutHosts, (1_000, 12_000), (4_000, 10_000)),
    (FaultKind::BusyController, (200, 12_000), (5_000, 30_000)),
    (FaultKind::HandOver, (50, 50), (5_000, 30_000)),
    (FaultKind::RestartHalf, (200, 4_000), (10_000, 30_000)),
];

impl Plan {
    /// Makes it a minute of trouble.
    pub(super) fn draw_trouble(&mut self, limits: &Limits) {
        let (mut chance, millis) = (Chance::of(self.seed, "trouble"), Duration::from_millis);
        if limits.topology.is_none() {
            self.topology.brokers = *chance.pick(&[3, 3, 4, 5, 7]);
            self.replication = 3;
        }
        (self.is_trouble, self.witnesses, self.upgrades, self.unclean) = (true, true, false, false);
        (self.groups, self.transactions, self.compaction) = (None, None, None);
        (self.heartbeat_interval, self.session_timeout) = (millis(2_000), millis(9_000));
        (self.safety, self.produce_interval, self.refused_per_mille) = (millis(60_000), millis(200), 0);
        // Processes that wait for a processor are late with everything.
        let delay_max = millis(*chance.pick(&[1, 10, 40]));
        self.weather = Weather {
            delay_max,
            ..Weather::FAIR
        };
        self.faults.clear();
        for (kind, lasts, away) in TROUBLES {
            let mut at = millis(3_000 + chance.between(0, away.1));
            while at < self.safety {
                let (lasts, dice) = (millis(chance.between(lasts.0, lasts.1)), chance.bits());
                self.faults.push(Fault {
                    kind,
                    at,
                    lasts,
                    dice,
                });
                at += lasts + millis(chance.between(away.0, away.1));
            }
        }
        self.faults.sort_by_key(|fault| fault.at);
    }
}
