//! The limits of a run in which records and committed offsets expire.

use std::time::Duration;

use crate::rng::Rng;

/// Retention settings that are short enough to take effect many times in a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RetentionPlan {
    /// `segment.bytes` of the transactions' topic.
    pub segment_bytes: u32,
    /// `retention.bytes` of the transactions' topic.
    pub retention_bytes: u64,
    /// `log.retention.check.interval.ms`
    pub check_interval: Duration,
    /// `offsets.retention.minutes`
    pub offsets_retention: Duration,
}

impl RetentionPlan {
    pub(super) fn generate(seed: u64) -> Self {
        let mut rng = Rng::new(seed, "retention");
        Self {
            segment_bytes: *rng.pick(&[300, 600, 1024]),
            retention_bytes: *rng.pick(&[600, 1500, 3000]),
            check_interval: Duration::from_millis(*rng.pick(&[200, 900])),
            offsets_retention: Duration::from_millis(*rng.pick(&[300, 1500, 4000])),
        }
    }
}
