//! The released encoding of losses.

use ids::{MetadataOffset, PartitionId, PartitionIndex, TopicId, Uuid};

use crate::loss::{Loss, LossScope};
use crate::record::Record;

pub(super) fn records() -> Vec<(Record, &'static str)> {
    let partition = PartitionId {
        topic: TopicId(Uuid(9)),
        index: PartitionIndex(1),
    };
    let loss = Loss {
        decided_at: MetadataOffset(2),
        wall_time_ms: 3,
        cause: "c".to_owned(),
        events: 4,
        records: 5,
    };
    let changes = vec![
        (LossScope::Partition(partition), Some(loss)),
        (LossScope::Metadata, None),
    ];
    vec![(
        Record::LossesChanged(changes),
        "08f30710011a250a210a100000000000000000000000000000000910011a0b080210031a0163200428050a00",
    )]
}
