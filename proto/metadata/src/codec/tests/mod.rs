//! Golden bytes of every record type, and rejection of invalid bytes.

mod balancer;
mod losses;
mod mirrors;
mod tokens_and_policies;

use super::*;
use crate::image::Partition;
use crate::record::*;
use crate::remote_log::{AttachedStore, ObjectId, ObjectRef, RemoteLog};
use crate::restart::{ClusterNode, RestartLease};
use crate::rollback::{Counters, LogReport, ReplicaLog, Rollback, TermHistory, TermStart};
use crate::security::{
    Acl, EntityName, Operation, PatternType, Permission, QuotaEntity, QuotaKey, Rate, ResourceType,
    ScramCredential, ScramMechanism,
};
use crate::wal::{Handover, HandoverStage, StoreReport, Wal, WalChange, WalId, WalPosition};
use ids::Uuid;
use ids::*;

fn topic() -> TopicId {
    TopicId(Uuid(0x0011_2233_4455_6677_8899_AABB_CCDD_EEFF))
}

fn partition() -> PartitionId {
    PartitionId {
        topic: topic(),
        index: PartitionIndex(3),
    }
}

fn registered() -> BrokerRegistered {
    BrokerRegistered {
        broker: BrokerId(1),
        epoch: BrokerEpoch(7),
        registered_at: Some(MetadataOffset(9)),
        incarnation: IncarnationId(Uuid(0xA1)),
        endpoints: vec![Endpoint {
            listener: "PLAINTEXT".to_owned(),
            host: "localhost".to_owned(),
            port: 9092,
            security: SecurityProtocol::SaslSsl,
        }],
        features: vec![("metadata.version".to_owned(), LevelRange { min: 25, max: 33 })],
        rack: Some("a".to_owned()),
        directories: vec![DirectoryId(Uuid(500)), DirectoryId::UNASSIGNED],
        fenced: true,
        in_controlled_shutdown: true,
        static_min_isr: None,
        has_object_store: false,
        is_ephemeral: false,
    }
}

fn created() -> PartitionCreated {
    PartitionCreated {
        partition: partition(),
        state: Partition {
            replicas: vec![BrokerId(1), BrokerId(2), BrokerId(300)],
            directories: vec![DirectoryId::MIGRATING, DirectoryId::UNASSIGNED, DirectoryId::LOST],
            isr: vec![BrokerId(1)],
            elr: vec![BrokerId(2)],
            last_known_leader: Some(BrokerId(0)),
            last_known_elr: Vec::new(),
            last_unclean_epoch: None,
            retained_min_isr: None,
            adding_replicas: vec![BrokerId(2)],
            removing_replicas: vec![BrokerId(300)],
            leader: Some(BrokerId(1)),
            recovery: LeaderRecovery::Recovering,
            leader_epoch: LeaderEpoch(4),
            epoch: PartitionEpoch(5),
        },
    }
}

fn changed() -> PartitionChanged {
    PartitionChanged {
        isr: Some(vec![]),
        leader: Some(LeaderChange::Nobody),
        elr: Some(vec![BrokerId(1), BrokerId(2)]),
        last_known_elr: None,
        releases_min_isr: false,
        last_known_leader: Some(Some(BrokerId(0))),
        replicas: Some(vec![BrokerId(2), BrokerId(1)]),
        directories: Some(vec![DirectoryId::UNASSIGNED]),
        adding_replicas: Some(vec![]),
        removing_replicas: Some(vec![BrokerId(3)]),
        recovery: Some(LeaderRecovery::Recovered),
        ..PartitionChanged::new(partition())
    }
}

fn config(resource: ConfigResource, value: Option<&str>) -> Record {
    Record::ConfigChanged {
        resource,
        key: "k".to_owned(),
        value: value.map(str::to_owned),
    }
}

/// Returns every kind of record with its encoding, which must never change.
fn golden() -> Vec<(Record, &'static str)> {
    [
        golden_brokers(),
        golden_topics(),
        golden_other(),
        golden_security(),
        golden_rollback(),
        restart_records(),
        losses::records(),
        balancer::records(),
        tokens_and_policies::records(),
        remote_records(),
        mirrors::records(),
        wal_records(),
    ]
    .concat()
}

fn golden_rollback() -> Vec<(Record, &'static str)> {
    let raised_to = Counters {
        next_offset: MetadataOffset(1),
        term: Term(2),
        next_producer_id: ProducerId(3),
        leader_epoch: LeaderEpoch(4),
        partition_epoch: PartitionEpoch(5),
    };
    let rollback = Rollback {
        offset: MetadataOffset(6),
        raised_to,
        is_accepted: true,
        may_share_epochs: true,
        min_isr_changed: true,
        is_retention_paused: false,
    };
    let log = ReplicaLog {
        last_epoch: Some(LeaderEpoch(0)),
        last_epoch_start: Offset(7),
        log_end: Offset(9),
        high_watermark: Offset(8),
        is_untrusted: true,
    };
    let logs = [
        (BrokerId(1), LogReport::Found(log)),
        (BrokerId(2), LogReport::Missing),
        (BrokerId(3), LogReport::Unreadable),
    ]
    .into();
    let start = TermStart {
        term: Term(2),
        offset: MetadataOffset(3),
        id: 4,
    };
    vec![
        (
            Record::TermsListed(TermHistory::new(&[start])),
            "081410011a080a06080210031804",
        ),
        (
            Record::EpochsRaised {
                to: raised_to,
                distrusted: vec![BrokerId(1)],
            },
            "08ea0710011a0f0a0a08011002180320042805120101",
        ),
        (
            Record::RollbackSet(Some(rollback)),
            "08eb0710011a140a0a080110021803200428051006180120012801",
        ),
        (Record::RollbackSet(None), "08eb071001"),
        (
            Record::ElectionDeferred {
                partition: partition(),
                logs,
            },
            "08ec0710011a2c0a1000112233445566778899aabbccddeeff10031a0c0801100918002007280830011a0208021a0408033801",
        ),
    ]
}

fn golden_brokers() -> Vec<(Record, &'static str)> {
    vec![
        (Record::NoOp, "08141001"),
        (
            Record::BrokerRegistered(registered()),
            "10011a760801100718092210000000000000000000000000000000a12a1b0a09504c41494e544558\
                5412096c6f63616c686f7374188447200332160a106d657461646174612e76657273696f6e101918\
                213a01614220000000000000000000000000000001f4000000000000000000000000000000014801\
                5001",
        ),
        (
            Record::BrokerRegistered(BrokerRegistered {
                registered_at: None,
                rack: None,
                endpoints: vec![],
                features: vec![],
                directories: vec![],
                fenced: false,
                in_controlled_shutdown: false,
                ..registered()
            }),
            "10011a16080110072210000000000000000000000000000000a1",
        ),
        (
            Record::BrokerRegistrationChanged(BrokerRegistrationChanged {
                broker: BrokerId(1),
                epoch: BrokerEpoch(7),
                fenced: Some(false),
                in_controlled_shutdown: Some(true),
                directories: Some(vec![]),
            }),
            "081110011a0a08011007180020012a00",
        ),
        (
            Record::BrokerRegistrationChanged(BrokerRegistrationChanged {
                broker: BrokerId(1),
                epoch: BrokerEpoch(7),
                fenced: None,
                in_controlled_shutdown: None,
                directories: None,
            }),
            "081110011a0408011007",
        ),
        (
            Record::BrokerUnregistered {
                broker: BrokerId(1),
                epoch: BrokerEpoch(7),
            },
            "080110011a0408011007",
        ),
    ]
}

fn golden_topics() -> Vec<(Record, &'static str)> {
    vec![
        (
            Record::TopicCreated {
                topic: topic(),
                name: "orders".to_owned(),
            },
            "080210011a1a0a1000112233445566778899aabbccddeeff12066f7264657273",
        ),
        (
            Record::TopicDeleted { topic: topic() },
            "080910011a120a1000112233445566778899aabbccddeeff",
        ),
        (
            Record::PartitionCreated(created()),
            "080310011a630a1000112233445566778899aabbccddeeff10031a040102ac022230000000000000\
                00000000000000000000000000000000000000000000000000010000000000000000000000000000\
                00022a010132010238004201024a02ac025001580160046805",
        ),
        (
            Record::PartitionChanged(changed()),
            "080510011a430a1000112233445566778899aabbccddeeff10031a0022002a040a02010232020800\
                3a040a0202014210000000000000000000000000000000014a0052030a01035800",
        ),
        (
            Record::PartitionChanged(PartitionChanged {
                leader: Some(LeaderChange::To(BrokerId(0))),
                last_known_leader: Some(None),
                ..PartitionChanged::new(partition())
            }),
            "080510011a1a0a1000112233445566778899aabbccddeeff1003220208003200",
        ),
    ]
}

fn golden_other() -> Vec<(Record, &'static str)> {
    vec![
        (
            config(ConfigResource::Topic("t".to_owned()), Some("v")),
            "080410011a0b080212017422016b2a0176",
        ),
        (
            config(ConfigResource::Broker(BrokerId(0)), Some("")),
            "080410011a090804180022016b2a00",
        ),
        (
            config(ConfigResource::ClusterDefault, None),
            "080410011a05080422016b",
        ),
        (
            config(ConfigResource::Group("g".to_owned()), Some("v")),
            "080410011a0b082012016722016b2a0176",
        ),
        (
            config(ConfigResource::ClientMetrics("m".to_owned()), Some("v")),
            "080410011a0b081012016d22016b2a0176",
        ),
        (
            Record::FeatureLevelSet {
                name: "metadata.version".to_owned(),
                level: 33,
            },
            "080c10011a140a106d657461646174612e76657273696f6e1021",
        ),
        (
            Record::ProducerIdsAllocated {
                broker: BrokerId(1),
                broker_epoch: BrokerEpoch(7),
                next: ProducerId(2000),
            },
            "080f10011a070801100718d00f",
        ),
        (Record::EligibleReplicasCleared { topic: None }, "081c1001"),
        (
            Record::EligibleReplicasCleared { topic: Some(topic()) },
            "081c10011a120a1000112233445566778899aabbccddeeff",
        ),
    ]
}

fn golden_security() -> Vec<(Record, &'static str)> {
    let mut all = golden_acls();
    all.extend(golden_quotas_and_credentials());
    all
}

fn golden_acls() -> Vec<(Record, &'static str)> {
    let acl = Acl {
        resource_type: ResourceType::Topic,
        pattern_type: PatternType::Prefixed,
        name: "o".to_owned(),
        principal: "User:a".to_owned(),
        host: "*".to_owned(),
        operation: Operation::Read,
        permission: Permission::Allow,
    };
    let other = Acl {
        resource_type: ResourceType::Cluster,
        pattern_type: PatternType::Literal,
        name: "kafka-cluster".to_owned(),
        principal: "User:*".to_owned(),
        host: "10.0.0.0/8".to_owned(),
        operation: Operation::TwoPhaseCommit,
        permission: Permission::Deny,
    };
    vec![
        (
            Record::AclAdded(acl),
            "081210011a16080210041a016f2206557365723a612a012a30033803",
        ),
        (
            Record::AclRemoved(other),
            "081310011a2b080410031a0d6b61666b612d636c75737465722206557365723a2a2a0a31302e302e\
                302e302f38300f3802",
        ),
    ]
}

fn golden_quotas_and_credentials() -> Vec<(Record, &'static str)> {
    let named = |name: &str| EntityName::Named(name.to_owned());
    let credential = ScramCredential {
        salt: Bytes::from_static(&[1]),
        stored_key: Bytes::from_static(&[2]),
        server_key: Bytes::from_static(&[3]),
        iterations: 4096,
    };
    vec![
        (
            Record::QuotaSet {
                entity: QuotaEntity::UserClient(named("u"), EntityName::Default),
                key: QuotaKey::RequestPercentage,
                rate: Rate::new(12.5),
            },
            "080e10011a240a030a017512002212726571756573745f70657263656e7461676529000000000000\
                2940",
        ),
        (
            Record::QuotaSet {
                entity: QuotaEntity::Ip(named("10.0.0.1")),
                key: QuotaKey::ConnectionCreationRate,
                rate: None,
            },
            "080e10011a261a0a0a0831302e302e302e312218636f6e6e656374696f6e5f6372656174696f6e5f\
                72617465",
        ),
        (
            Record::ScramCredentialSet {
                user: "u".to_owned(),
                mechanism: ScramMechanism::Sha512,
                credential: Some(credential),
            },
            "080b10011a130a017510021a0c0a01011201021a0103208020",
        ),
        (
            Record::ScramCredentialSet {
                user: "u".to_owned(),
                mechanism: ScramMechanism::Sha256,
                credential: None,
            },
            "080b10011a050a01751001",
        ),
        (Record::AccessBegun, "08e8071001"),
        (
            Record::DirectoriesCordoned {
                broker: BrokerId(1),
                directories: vec![DirectoryId(Uuid(7))],
            },
            "08e90710011a140801121000000000000000000000000000000007",
        ),
    ]
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

#[test]
fn every_record_encodes_to_its_golden_bytes() {
    for (record, expected) in golden() {
        let bytes = record.encode();
        assert_eq!(hex(&bytes), expected, "{record:?}");
        assert_eq!(Record::decode(&bytes).unwrap(), record);
    }
}

#[test]
fn fields_that_older_releases_lack_survive_encoding() {
    let mut partition = created();
    partition.state.last_unclean_epoch = Some(LeaderEpoch(3));
    let broker = BrokerRegistered {
        static_min_isr: Some(2),
        ..registered()
    };
    let records = [
        Record::PartitionCreated(partition),
        Record::BrokerRegistered(broker),
    ];

    let decoded = records
        .each_ref()
        .map(|record| Record::decode(&record.encode()).unwrap());

    assert_eq!(decoded, records);
}

#[test]
fn every_type_has_golden_bytes() {
    let covered: std::collections::BTreeSet<u32> = golden()
        .iter()
        .map(|(record, _)| record.to_encoded().record_type)
        .collect();
    let all = RecordType::ALL.iter().map(|kind| kind.number()).collect();
    assert_eq!(covered, all);
}

fn batch() -> MetadataBatch {
    MetadataBatch {
        decided_in_term: Term(3),
        base_offset: MetadataOffset(41),
        provenance: Provenance {
            actor: "User:alice".to_owned(),
            client_id: "c".to_owned(),
            request_id: "r-1".to_owned(),
            wall_time_ms: 1_700_000_000_000,
            clock_jump_ms: 0,
            ..Provenance::default()
        },
        records: vec![Record::NoOp, Record::TopicDeleted { topic: topic() }],
    }
}

#[test]
fn batch_encodes_to_its_golden_bytes() {
    let bytes = batch().encode();
    let expected = "080310291a1b0a0a557365723a616c6963651201631a03722d312080d095ffbc3122040814100122\
        18080910011a120a1000112233445566778899aabbccddeeff";
    assert_eq!(hex(&bytes), expected);
    assert_eq!(MetadataBatch::decode(&bytes).unwrap(), batch());
}

#[test]
fn unknown_record_type_or_version_is_reported() {
    let of_type = |record_type, version| EncodedRecord {
        record_type,
        version,
        bytes: Bytes::new(),
    };
    assert_eq!(
        Record::from_encoded(&of_type(77, 2)),
        Err(DecodeError::UnknownType {
            record_type: 77,
            version: 2
        })
    );
    assert_eq!(
        Record::from_encoded(&of_type(5, 9)),
        Err(DecodeError::UnknownVersion {
            record_type: 5,
            version: 9
        })
    );
}

#[test]
fn invalid_fields_are_rejected_by_name() {
    let negative = messages::ProducerIdsAllocated {
        broker: -1,
        broker_epoch: 0,
        next: 1,
    };
    let encoded = EncodedRecord {
        record_type: RecordType::ProducerIdsAllocated.number(),
        version: VERSION,
        bytes: negative.encode_to_vec().into(),
    };
    let error = Record::from_encoded(&encoded).unwrap_err();
    assert_eq!(error.to_string(), "record type 15: broker is not valid");

    let short = messages::TopicDeleted {
        topic: Bytes::from_static(&[1; 15]),
    };
    let encoded = EncodedRecord {
        record_type: RecordType::TopicDeleted.number(),
        version: VERSION,
        bytes: short.encode_to_vec().into(),
    };
    let error = Record::from_encoded(&encoded).unwrap_err();
    assert_eq!(error.to_string(), "record type 9: topic is not valid");
}

/// A value from another release must never be misread as a known one, least of all in an ACL.
#[test]
fn unknown_acl_and_quota_values_are_rejected_by_name() {
    let reject = |record_type: RecordType, bytes: Vec<u8>| {
        let encoded = EncodedRecord {
            record_type: record_type.number(),
            version: VERSION,
            bytes: bytes.into(),
        };
        Record::from_encoded(&encoded).unwrap_err().to_string()
    };
    let acl = |operation, permission| {
        let acl = messages::Acl {
            resource_type: 2,
            pattern_type: 3,
            operation,
            permission,
            ..Default::default()
        };
        reject(RecordType::AclAdded, acl.encode_to_vec())
    };
    assert_eq!(acl(99, 3), "record type 18: operation is not valid");
    assert_eq!(acl(3 + 256, 3), "record type 18: operation is not valid");
    assert_eq!(acl(3, 1), "record type 18: permission is not valid");
    let quota = |ip: Option<messages::EntityName>, key: &str, rate| {
        let quota = messages::QuotaSet {
            user: Some(messages::EntityName::default()),
            ip,
            key: key.to_owned(),
            rate,
            ..Default::default()
        };
        reject(RecordType::QuotaSet, quota.encode_to_vec())
    };
    let ip = Some(messages::EntityName::default());
    let key = "producer_byte_rate";
    assert_eq!(quota(ip, key, None), "record type 14: entity is not valid");
    assert_eq!(quota(None, "x", None), "record type 14: key is not valid");
    assert_eq!(quota(None, key, Some(0.0)), "record type 14: rate is not valid");
    assert_eq!(
        quota(None, key, Some(f64::NAN)),
        "record type 14: rate is not valid"
    );
}

#[test]
fn empty_or_oversized_batch_is_rejected() {
    let with = |records| MetadataBatch { records, ..batch() }.encode();
    assert_eq!(
        MetadataBatch::decode(&with(vec![])),
        Err(DecodeError::RecordCount(0))
    );
    let many = BATCH_RECORDS_MAX + 1;
    assert_eq!(
        MetadataBatch::decode(&with(vec![Record::NoOp; many])),
        Err(DecodeError::RecordCount(many))
    );
}

#[test]
fn input_over_the_size_limit_is_rejected_before_decoding() {
    let size = BATCH_BYTES_MAX + 1;
    let error = MetadataBatch::decode(&vec![0; size]);
    assert_eq!(error, Err(DecodeError::TooLong { size }));
}

proptest::proptest! {
    #[test]
    fn damaged_bytes_never_panic(at in 0_usize..80, flip in 1_u8..=255, cut in 0_usize..80) {
        let mut bytes = batch().encode().to_vec();
        let length = bytes.len();
        bytes[at % length] ^= flip;
        let _ = MetadataBatch::decode(&bytes);
        let _ = MetadataBatch::decode(&bytes[..cut % length]);
    }
}

fn restart_records() -> Vec<(Record, &'static str)> {
    let lease = RestartLease {
        tool: Some("r".to_owned()),
        broker_epoch: Some(BrokerEpoch(7)),
    };
    vec![
        (
            Record::RestartLeaseSet {
                node: ClusterNode::Broker(BrokerId(1)),
                lease: Some(lease),
            },
            "08ed0710011a09080118012201722807",
        ),
        (
            Record::RestartLeaseSet {
                node: ClusterNode::Controller(ids::ControllerId(2)),
                lease: None,
            },
            "08ed0710011a0408021001",
        ),
        (
            Record::MaintenanceSet {
                broker: BrokerId(3),
                is_on: true,
            },
            "08ee0710011a0408031001",
        ),
    ]
}

fn remote_records() -> Vec<(Record, &'static str)> {
    let partition = PartitionId {
        topic: TopicId(Uuid(9)),
        index: PartitionIndex(1),
    };
    let log = RemoteLog {
        version: MetadataOffset(1),
        start: ids::Offset(2),
        end: ids::Offset(3),
        last_epoch: Some(LeaderEpoch(4)),
        size_bytes: 5,
        segments: 6,
        largest_timestamp: 7,
        manifest: Some(ObjectRef {
            id: ObjectId {
                written_at: MetadataOffset(8),
                random: 9,
            },
            size_bytes: 10,
        }),
        packs: None,
    };
    let packs = Some(crate::remote_log::PackUsage {
        manifest: crate::remote_log::PackPosition {
            pack: ObjectId {
                written_at: MetadataOffset(11),
                random: 12,
            },
            position: 13,
        },
        oldest: MetadataOffset(14),
    });
    let store = AttachedStore {
        id: Uuid(9),
        copied_offset: MetadataOffset(2),
    };
    vec![
        (
            Record::RemoteLogsChanged(vec![(partition, Some(log))]),
            "08ef0710011a350a330a100000000000000000000000000000000910011a1d0801100218032004280530063807420d0808110900000000000000180a",
        ),
        (
            Record::RemoteLogsChanged(vec![(partition, None)]),
            "08ef0710011a160a140a10000000000000000000000000000000091001",
        ),
        (
            Record::ObjectStoreSet(Some(store)),
            "08f00710011a140a10000000000000000000000000000000091002",
        ),
        (Record::ObjectStoreSet(None), "08f0071001"),
        (
            Record::RemoteLogsChanged(vec![(partition, Some(RemoteLog { packs, ..log }))]),
            "08ef0710011a460a440a100000000000000000000000000000000910011a2e0801100218032004280530063807420d0808110900000000000000180a4a0f080b110c00000000000000180d200e",
        ),
    ]
}

fn wal_records() -> Vec<(Record, &'static str)> {
    let partition = PartitionId {
        topic: TopicId(Uuid(9)),
        index: PartitionIndex(1),
    };
    vec![
        (
            Record::WalChanged(WalChange::PackCutoff(MetadataOffset(8))),
            "08f10710011a023008",
        ),
        (
            Record::WalChanged(WalChange::Set(
                WalId {
                    opened_at: ids::MetadataOffset(1),
                    writer: 2,
                },
                Some(Wal {
                    broker: BrokerId(3),
                    first_live: 4,
                    closed_at: Some(ids::MetadataOffset(5)),
                    pending: imbl::OrdSet::unit(partition),
                }),
            )),
            "08f10710011a2b0a0b0801110200000000000000121c08031004180522140a10000000000000000000000000000000091001",
        ),
        (
            Record::WalChanged(WalChange::Released(vec![(partition, ids::MetadataOffset(6))])),
            "08f10710011a182a160a100000000000000000000000000000000910011806",
        ),
        (
            Record::WalChanged(WalChange::Reported(
                BrokerId(3),
                Some(StoreReport {
                    is_working: true,
                    checked_at: ids::MetadataOffset(7),
                }),
            )),
            "08f10710011a081803220408011007",
        ),
        (
            Record::WalChanged(WalChange::Handovers(handovers(partition))),
            "08f10710011aa2013a180a140a1000000000000000000000000000000009100110043a270a140a1000000000000000000000000000000009\
             10011004220d080111020000000000000018033a1c0a140a100000000000000000000000000000000910011004180128013a270a140a1000\
             00000000000000000000000000000910011004320d080111020000000000000018033a160a140a1000000000000000000000000000000009\
             1001",
        ),
    ]
}

fn handovers(partition: PartitionId) -> Vec<(PartitionId, Option<Handover>)> {
    let wal = WalId {
        opened_at: MetadataOffset(1),
        writer: 2,
    };
    let position = WalPosition { wal, number: 3 };
    let stages = [
        HandoverStage::Requested,
        HandoverStage::Flushed(position),
        HandoverStage::Prepared,
        HandoverStage::Done(position),
    ];
    let handovers = stages.map(|stage| Handover {
        to: BrokerId(4),
        is_reassignment: stage == HandoverStage::Prepared,
        stage,
    });
    handovers
        .into_iter()
        .map(Some)
        .chain([None])
        .map(|handover| (partition, handover))
        .collect()
}
