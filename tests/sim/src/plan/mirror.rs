//! The plan of a run with a mirror: what happens at its source, and what its operator does.

use std::time::Duration;

use crate::rng::Rng;

/// The mirror of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MirrorPlan {
    /// The partitions of the source's topic. The last one is added during the run.
    pub partitions: i32,
    /// Steps of the source per thousand in which a partition has a fault.
    pub faults_per_mille: u64,
    /// The time at which the source deletes its topic and creates it again.
    pub recreated_at: Option<Duration>,
    /// The time at which the operator forces a promotion. Otherwise the mirror must catch up.
    pub promoted_at: Option<Duration>,
    /// The start of a pause of two seconds.
    pub paused_at: Option<Duration>,
}

impl MirrorPlan {
    pub(super) fn generate(seed: u64, safety: Duration) -> Self {
        let mut rng = Rng::new(seed, "mirror");
        let mut sometime = |per_mille| {
            let at = rng.duration(Duration::from_secs(4), safety);
            rng.per_mille(per_mille).then_some(at)
        };
        Self {
            recreated_at: sometime(150),
            promoted_at: sometime(300),
            paused_at: sometime(400),
            partitions: *rng.pick(&[2, 3, 4]),
            faults_per_mille: *rng.pick(&[20, 60, 120]),
        }
    }
}
