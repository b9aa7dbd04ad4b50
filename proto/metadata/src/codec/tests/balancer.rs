//! The golden bytes of the balancer's record.

use ids::{BrokerId, DirectoryId, PartitionId, PartitionIndex, TopicId, Uuid};

use crate::balancer::{BalancerMove, Goal};
use crate::record::Record;

pub(super) fn records() -> Vec<(Record, &'static str)> {
    let partition = PartitionId {
        topic: TopicId(Uuid(9)),
        index: PartitionIndex(1),
    };
    let running = BalancerMove {
        goal: Goal::DiskUsage,
        from: BrokerId(1),
        to: BrokerId(2),
        directory: DirectoryId(Uuid(7)),
        throttle: 5,
    };
    vec![(
        Record::BalancerMoveSet(partition, Some(running)),
        "08f40710011a300a100000000000000000000000000000000910011a1a0803100118022210000000000000000000000000000000072805",
    )]
}
