//! The limits of a run without an object store in which the plain topics lose their oldest records.

use std::time::Duration;

use crate::rng::Rng;

/// The retention of the plain topics.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DeletionPlan {
    /// `segment.bytes`
    pub segment_bytes: u32,
    /// `retention.ms`. Without it, only DeleteRecords moves the log start offset.
    pub retention: Option<Duration>,
    /// `log.retention.check.interval.ms`
    pub check_interval: Duration,
}

impl DeletionPlan {
    pub(super) fn generate(seed: u64) -> Self {
        let mut rng = Rng::new(seed, "deletions");
        Self {
            segment_bytes: *rng.pick(&[400, 1000, 4000]),
            retention: rng
                .pick(&[None, Some(2000), Some(5000)])
                .map(Duration::from_millis),
            check_interval: Duration::from_millis(*rng.pick(&[200, 900])),
        }
    }
}
