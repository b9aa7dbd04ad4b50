//! The released encoding of losses, and of the record that prevents one after a config change.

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
        offsets: None,
    };
    let with_offsets = Loss {
        offsets: Some(6..11),
        ..loss.clone()
    };
    let changes = vec![
        (LossScope::Partition(partition), Some(loss)),
        (LossScope::Metadata, None),
    ];
    vec![
        (
            Record::LossesChanged(changes),
            "08f30710011a250a210a100000000000000000000000000000000910011a0b080210031a0163200428050a00",
        ),
        (
            Record::LossesChanged(vec![(LossScope::Metadata, Some(with_offsets))]),
            "08f30710011a130a111a0f080210031a0163200428053006380b",
        ),
        (
            Record::MinIsrRetained {
                topic: Some(partition.topic),
                lowered_to: 1,
            },
            "08f60710011a140a10000000000000000000000000000000091001",
        ),
    ]
}
