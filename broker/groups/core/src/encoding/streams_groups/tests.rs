//! Round trips of the records of streams groups.

use std::sync::Arc;

use super::{decode, encode};
use crate::*;

fn topology() -> Topology {
    let internal = |name: &str| InternalTopic {
        name: name.into(),
        partitions: 3,
        replication_factor: 2,
        configs: [("cleanup.policy".to_owned(), "compact".to_owned())].into(),
    };
    let subtopology = Subtopology {
        id: "0".into(),
        source_topics: vec!["in".into()],
        repartition_source_topics: vec![internal("from")],
        repartition_sink_topics: vec!["to".into()],
        changelog_topics: vec![internal("store")],
        copartition_groups: vec![CopartitionGroup {
            source_topics: vec![0],
            repartition_source_topics: vec![1],
        }],
    };
    Topology {
        epoch: 2,
        subtopologies: vec![subtopology],
    }
}

#[test]
fn every_record_decodes_to_what_was_encoded() {
    let tasks = task_ids("0", &[0, 1, 2]).chain(task_ids("1", &[0, 4]));
    let roles = [
        (TaskRole::Active, 3),
        (TaskRole::Standby, 0),
        (TaskRole::Active, 5),
        (TaskRole::Warmup, 0),
        (TaskRole::Active, 4),
    ];
    let owned: OwnedTasks = tasks
        .zip(roles.map(|(role, epoch)| OwnedTask {
            role,
            assigned_at: Generation(epoch),
        }))
        .collect();
    let pairs = || [("key".to_owned(), "value".to_owned())].into();
    let member = StreamsMemberMetadata {
        instance: Some("i".into()),
        rack: Some("r".into()),
        client: ClientInfo {
            id: "c".into(),
            host: "/h".into(),
        },
        rebalance_timeout_ms: 7,
        topology_epoch: 2,
        process: "p".into(),
        endpoint: Some(UserEndpoint {
            host: "h".into(),
            port: 65_000,
        }),
        tags: pairs(),
    };
    let current = StreamsAssignment {
        epoch: Generation(5),
        previous_epoch: Generation(4),
        state: MemberState::UnrevokedPartitions,
        pending_revocation: owned.clone().into_iter().skip(1).collect(),
        assigned: owned.clone(),
    };
    let epoch = StreamsGroupEpoch {
        epoch: Generation(6),
        metadata_hash: -7,
        validated_topology_epoch: Some(0),
        assignment_configs: pairs(),
    };
    let records = [
        StreamsRecord::Metadata(Some(epoch)),
        StreamsRecord::Metadata(Some(StreamsGroupEpoch::default())),
        StreamsRecord::Topology(Some(Arc::new(topology()))),
        StreamsRecord::TargetMetadata(Some(TargetEpoch {
            epoch: Generation(5),
            timestamp_ms: 9,
        })),
        StreamsRecord::Member("m".into(), Some(Box::new(member))),
        StreamsRecord::Target("m".into(), Some(Arc::new(task_roles(&owned)))),
        StreamsRecord::Current("m".into(), Some(current)),
        StreamsRecord::Current("m".into(), None),
    ];
    for record in records {
        let (key, value) = encode(&"g".into(), &record).unwrap();
        assert_eq!(
            decode(&key, value).unwrap(),
            Some(Record::Streams {
                group: "g".into(),
                record
            })
        );
    }
}
