//! What the brokers can know of the records that an excess power loss takes.

use std::collections::BTreeMap;

use ids::{BrokerId, LeaderEpoch, Offset, PartitionId};

use crate::observation::Incarnation;

/// The evidence on the disks and in the memory of the brokers.
#[derive(Default)]
pub(super) struct LossWitnesses {
    /// The leader epoch of each partition at the power loss.
    pub leader_epochs: BTreeMap<PartitionId, LeaderEpoch>,
    /// The high watermarks in the checkpoints of the brokers that have lost power.
    pub checkpoints: BTreeMap<(BrokerId, PartitionId), Offset>,
    /// Those of them that were beyond the end of their log when it was opened.
    pub short_logs: Vec<(BrokerId, PartitionId, Offset)>,
    /// The high watermark of each running replica.
    pub high_watermarks: BTreeMap<(Incarnation, PartitionId), Offset>,
}
