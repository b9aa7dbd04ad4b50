//! The plan of a run with a mirror: what happens at its source, and what its operator does.

use std::time::Duration;

use crate::rng::Rng;

const TOMBSTONE_RETENTION: Duration = Duration::from_secs(2);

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
    /// The start of a pause.
    pub paused_at: Option<Duration>,
    pub pause: Duration,
    /// The source compacts by key, and the operator promotes the mirror without force once it has caught up.
    pub is_compacted: bool,
    /// The operator has stopped and stale partitions copied again.
    pub recopies: bool,
}

impl MirrorPlan {
    /// Returns the source's `delete.retention.ms`, which matters only if it compacts by key.
    #[must_use]
    pub fn tombstone_retention(&self) -> Duration {
        if self.is_compacted {
            TOMBSTONE_RETENTION
        } else {
            Duration::from_secs(86_400)
        }
    }

    pub(super) fn generate_compacted(seed: u64) -> Self {
        let mut rng = Rng::new(seed, "compacted mirror");
        let paused_at = rng.duration(Duration::from_secs(3), Duration::from_secs(7));
        Self {
            recreated_at: None,
            promoted_at: None,
            paused_at: rng.per_mille(800).then_some(paused_at),
            pause: rng.duration(Duration::from_millis(500), 4 * TOMBSTONE_RETENTION),
            is_compacted: true,
            recopies: rng.per_mille(700),
            partitions: *rng.pick(&[2, 3, 4]),
            faults_per_mille: *rng.pick(&[10, 40]),
        }
    }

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
            pause: Duration::from_secs(2),
            is_compacted: false,
            recopies: false,
            partitions: *rng.pick(&[2, 3, 4]),
            faults_per_mille: *rng.pick(&[20, 60, 120]),
        }
    }
}
