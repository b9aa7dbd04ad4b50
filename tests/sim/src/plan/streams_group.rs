//! The plan of the streams group (KIP-1071).

use std::time::Duration;

use crate::rng::Rng;

/// The members of the streams group, and its configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StreamsGroupPlan {
    pub members: usize,
    pub threads_per_process: u32,
    pub standby_replicas: usize,
    pub warmup_replicas: usize,
    pub assignment_interval: Duration,
}

impl StreamsGroupPlan {
    pub(super) fn generate(seed: u64) -> Self {
        let mut rng = Rng::new(seed, "streams group");
        Self {
            members: *rng.pick(&[2, 3, 4]),
            threads_per_process: *rng.pick(&[1, 1, 2]),
            standby_replicas: *rng.pick(&[0, 1, 1, 2]),
            warmup_replicas: *rng.pick(&[0, 1, 2]),
            assignment_interval: Duration::from_millis(*rng.pick(&[0, 100, 500])),
        }
    }
}
