//! The balancer's settings in a run, and the racks of the brokers.

use ids::BrokerId;

use crate::rng::Rng;

/// A balancer whose thresholds suit the run's few kilobytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BalancerPlan {
    mode: &'static str,
    interval_ms: u64,
    repair_delay_ms: u64,
    moves_max: u64,
    throttle: u64,
    /// 0 if the brokers have no racks.
    racks: i32,
}

impl BalancerPlan {
    pub(super) fn generate(seed: u64) -> Self {
        let mut rng = Rng::new(seed, "balancer");
        Self {
            mode: rng.pick::<&'static str>(&["repair", "full", "full"]),
            interval_ms: *rng.pick(&[100, 300]),
            repair_delay_ms: *rng.pick(&[0, 300, 1000]),
            moves_max: *rng.pick(&[1, 3, 50]),
            throttle: *rng.pick(&[20_000, 20_000, 1_000_000]),
            racks: *rng.pick(&[0, 2, 3, 3]),
        }
    }

    /// Returns the controllers' keys.
    #[must_use]
    pub fn keys(self) -> Vec<(String, String)> {
        let keys = [
            ("balancer.mode", self.mode.to_owned()),
            ("balancer.interval.ms", self.interval_ms.to_string()),
            ("balancer.repair.delay.ms", self.repair_delay_ms.to_string()),
            ("balancer.max.concurrent.moves", self.moves_max.to_string()),
            ("balancer.throttle.bytes.per.second", self.throttle.to_string()),
            ("balancer.imbalance.min.bytes", "4000".to_owned()),
            ("balancer.imbalance.min.bytes.per.second", "500".to_owned()),
        ];
        keys.map(|(key, value)| (key.to_owned(), value)).into()
    }

    /// Returns a broker's rack.
    #[must_use]
    pub fn rack(self, broker: BrokerId) -> Option<String> {
        broker
            .0
            .checked_rem(self.racks)
            .map(|rack| format!("rack-{rack}"))
    }
}
