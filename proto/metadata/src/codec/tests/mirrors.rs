//! Golden bytes of the records about mirrors.

use std::sync::Arc;

use super::*;
use crate::mirror::{
    Mirror, MirrorChange, MirrorSettings, MirrorState, Recopy, RecordedPromotion, StopCause,
};
use crate::secret::Secret;

pub(super) fn records() -> Vec<(Record, &'static str)> {
    let settings = MirrorSettings {
        client: [("k".to_owned(), Secret::new("v".to_owned()))].into(),
        topics: ["t".to_owned()].into(),
        include: Some("i".to_owned()),
        exclude: Some("e".to_owned()),
        groups: Some("g".to_owned()),
        copies_acls: true,
        known_brokers: Vec::new(),
        throttle: Some(9),
        replication_factor: Some(3),
        topic_configs: [("c".to_owned(), "d".to_owned())].into(),
    };
    let mirror = Mirror {
        settings: Arc::new(settings),
        source_cluster_id: "s".to_owned(),
        state: MirrorState::Promoted,
    };
    let changes = [
        (
            MirrorChange::Set(mirror),
            "08f20710011a2e0a016d12290a220a060a016b1201761201741a01692201652a01673001380940034a06\
             0a01631201641201731802",
        ),
        (
            MirrorChange::StateSet(MirrorState::Paused),
            "08f20710011a050a016d1801",
        ),
        (MirrorChange::Deleted, "08f20710011a050a016d2001"),
        (
            MirrorChange::TopicAdded {
                topic: topic(),
                source_id: Some(TopicId(Uuid(7))),
                created_ms: None,
            },
            "08f20710011a290a016d2a240a1000112233445566778899aabbccddeeff121000000000000000000000\
             000000000007",
        ),
        (
            MirrorChange::PartitionStopped(partition(), StopCause::Recreated),
            "08f20710011a190a016d32140a1000112233445566778899aabbccddeeff1003",
        ),
        (
            MirrorChange::PartitionStopped(partition(), StopCause::Truncated(Offset(0))),
            "08f20710011a1b0a016d32160a1000112233445566778899aabbccddeeff10031800",
        ),
        (
            MirrorChange::PartitionStopped(partition(), StopCause::MissedMarker(Offset(5))),
            "08f20710011a1b0a016d32160a1000112233445566778899aabbccddeeff10032005",
        ),
    ];
    let record = |(change, bytes)| (Record::MirrorChanged("m".to_owned(), change), bytes);
    changes
        .into_iter()
        .chain(changes_of_level_9())
        .map(record)
        .collect()
}

fn changes_of_level_9() -> [(MirrorChange, &'static str); 4] {
    [
        (
            MirrorChange::TopicAdded {
                topic: topic(),
                source_id: None,
                created_ms: Some(6),
            },
            "08f20710011a190a016d2a140a1000112233445566778899aabbccddeeff1806",
        ),
        (
            MirrorChange::PartitionStale(partition(), Offset(5)),
            "08f20710011a1b0a016d4a160a1000112233445566778899aabbccddeeff10031805",
        ),
        (
            MirrorChange::PartitionRecopied(
                partition(),
                Recopy {
                    leader_epoch: LeaderEpoch(4),
                    started_ms: 6,
                },
            ),
            "08f20710011a1d0a016d52180a1000112233445566778899aabbccddeeff100318042006",
        ),
        (
            MirrorChange::PromotionRecorded(Arc::new(RecordedPromotion {
                is_forced: true,
                offsets: [(topic(), vec![Some(Offset(5)), None])].into(),
            })),
            "08f20710011a1f0a016d5a1a0a160a1000112233445566778899aabbccddeeff12020a011001",
        ),
    ]
}
