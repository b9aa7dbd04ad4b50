//! The faults that wait for a broker to write a batch or to repair a log.

use std::collections::BTreeMap;
use std::path::PathBuf;

use ids::{Offset, PartitionId};

use crate::plan::Fault;
use crate::rng::Rng;

/// Bit rot that waits for a broker's next batch.
pub(super) struct PendingRot {
    pub rng: Rng,
    pub log_ends: BTreeMap<PathBuf, Offset>,
}

/// A crash that waits for a repair.
pub(super) struct PendingCrash {
    pub fault: Fault,
    pub partition: PartitionId,
    /// The disks count their changes, because the repair has started.
    pub is_counting: bool,
}
