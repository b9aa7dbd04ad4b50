//! Tests that each record that contradicts the image is rejected with the right error.

use ids::Uuid;
use ids::*;
use metadata::image::{Image, Partition};
use metadata::record::*;
use metadata::replay::ReplayErrorKind;
use metadata::security::{Acl, Operation, PatternType, Permission, ResourceType};

const TOPIC: TopicId = TopicId(Uuid(7));

pub fn partition(index: i32) -> PartitionId {
    PartitionId {
        topic: TOPIC,
        index: PartitionIndex(index),
    }
}

pub fn state() -> Partition {
    Partition {
        replicas: vec![BrokerId(1), BrokerId(2)],
        directories: vec![DirectoryId::UNASSIGNED; 2],
        isr: vec![BrokerId(1)],
        elr: vec![BrokerId(2)],
        last_known_leader: None,
        last_known_elr: Vec::new(),
        last_unclean_epoch: None,
        retained_min_isr: None,
        adding_replicas: vec![],
        removing_replicas: vec![],
        leader: Some(BrokerId(1)),
        recovery: LeaderRecovery::Recovered,
        leader_epoch: LeaderEpoch(5),
        epoch: PartitionEpoch(10),
    }
}

fn registered(epoch: i64, incarnation: u128) -> Record {
    Record::BrokerRegistered(BrokerRegistered {
        broker: BrokerId(1),
        epoch: BrokerEpoch(epoch),
        registered_at: None,
        incarnation: IncarnationId(Uuid(incarnation)),
        endpoints: vec![],
        features: vec![],
        rack: None,
        directories: vec![],
        fenced: true,
        in_controlled_shutdown: false,
        static_min_isr: None,
        has_object_store: false,
        is_ephemeral: false,
    })
}

/// Returns an image with broker 1 and one topic with one partition. The next offset is 5.
pub fn image() -> Image {
    let mut image = Image::default();
    let records = [
        Record::NoOp,
        registered(1, 11),
        Record::TopicCreated {
            topic: TOPIC,
            name: "orders".to_owned(),
        },
        Record::PartitionCreated(PartitionCreated {
            partition: partition(0),
            state: state(),
        }),
        Record::ProducerIdsAllocated {
            broker: BrokerId(1),
            broker_epoch: BrokerEpoch(1),
            next: ProducerId(1000),
        },
    ];
    image.replay_all(&records).unwrap();
    image
}

fn replay_error(record: Record) -> ReplayErrorKind {
    let mut image = image();
    let before = image.clone();
    let error = image.replay(&record).unwrap_err();
    assert_eq!(image, before, "the image stays as it was");
    assert_eq!(error.offset, MetadataOffset(5));
    error.kind
}

#[test]
fn registration_epoch_never_decreases_or_exceeds_its_offset() {
    let out_of_order = |given: i64| ReplayErrorKind::BrokerEpochOutOfOrder {
        broker: BrokerId(1),
        current: Some(BrokerEpoch(1)),
        given: BrokerEpoch(given),
    };
    assert_eq!(
        replay_error(registered(1, 12)),
        out_of_order(1),
        "a new incarnation"
    );
    assert_eq!(
        replay_error(registered(2, 11)),
        out_of_order(2),
        "the same incarnation"
    );
    assert_eq!(
        replay_error(registered(6, 12)),
        out_of_order(6),
        "past its own offset"
    );
    image().replay(&registered(1, 11)).unwrap();
    image().replay(&registered(5, 12)).unwrap();
}

#[test]
fn registration_change_needs_the_current_broker_epoch() {
    let change = |broker, epoch| {
        Record::BrokerRegistrationChanged(BrokerRegistrationChanged {
            broker: BrokerId(broker),
            epoch: BrokerEpoch(epoch),
            fenced: Some(false),
            in_controlled_shutdown: None,
            directories: None,
        })
    };
    assert_eq!(
        replay_error(change(2, 1)),
        ReplayErrorKind::UnknownBroker(BrokerId(2))
    );
    let other = ReplayErrorKind::BrokerEpochMismatch {
        broker: BrokerId(1),
        current: BrokerEpoch(1),
        given: BrokerEpoch(3),
    };
    assert_eq!(replay_error(change(1, 3)), other);
}

#[test]
fn topic_names_and_ids_are_unique() {
    let created = |topic, name: &str| Record::TopicCreated {
        topic,
        name: name.to_owned(),
    };
    let taken = |name: &str| ReplayErrorKind::TopicExists(name.to_owned());
    assert_eq!(replay_error(created(TOPIC, "other")), taken("other"));
    assert_eq!(replay_error(created(TopicId(Uuid(8)), "orders")), taken("orders"));
}

#[test]
fn partitions_are_dense_and_known() {
    let created = |index| {
        Record::PartitionCreated(PartitionCreated {
            partition: partition(index),
            state: state(),
        })
    };
    let out_of_order = |given| ReplayErrorKind::PartitionOutOfOrder {
        expected: PartitionIndex(1),
        given: PartitionIndex(given),
    };
    assert_eq!(replay_error(created(0)), out_of_order(0));
    assert_eq!(replay_error(created(2)), out_of_order(2));
    let changed = Record::PartitionChanged(PartitionChanged::new(partition(4)));
    assert_eq!(
        replay_error(changed),
        ReplayErrorKind::UnknownPartition(partition(4))
    );
}

#[test]
fn partition_that_violates_an_invariant_is_rejected() {
    let invariant = |change: PartitionChanged| match replay_error(Record::PartitionChanged(change)) {
        ReplayErrorKind::InvalidPartition { invariant, .. } => invariant,
        other => panic!("{other}"),
    };
    let of = || PartitionChanged::new(partition(0));
    let ids = |ids: &[i32]| Some(ids.iter().map(|id| BrokerId(*id)).collect::<Vec<_>>());
    let to = |id| Some(LeaderChange::To(BrokerId(id)));
    assert_eq!(
        invariant(PartitionChanged {
            leader: to(2),
            ..of()
        }),
        "the leader is in the ISR"
    );
    assert_eq!(
        invariant(PartitionChanged {
            isr: ids(&[1, 2]),
            ..of()
        }),
        "the ISR and the ELR do not overlap"
    );
    assert_eq!(
        invariant(PartitionChanged {
            isr: ids(&[1, 3]),
            ..of()
        }),
        "every ISR member is a replica"
    );
    assert_eq!(
        invariant(PartitionChanged {
            replicas: ids(&[1, 2, 3]),
            ..of()
        }),
        "there is one directory per replica"
    );
    assert_eq!(
        invariant(PartitionChanged {
            replicas: ids(&[1, 1]),
            ..of()
        }),
        "replicas are distinct"
    );
}

#[test]
fn changes_bump_the_partition_and_leader_epochs() {
    let mut image = image();
    let change = |leader| {
        Record::PartitionChanged(PartitionChanged {
            leader,
            ..PartitionChanged::new(partition(0))
        })
    };
    let epochs = |image: &Image| {
        let existing = image.partition(partition(0)).unwrap();
        (existing.leader_epoch.0, existing.epoch.0)
    };
    image.replay(&change(None)).unwrap();
    assert_eq!(epochs(&image), (5, 11), "a change without a leader");
    image
        .replay(&change(Some(LeaderChange::To(BrokerId(1)))))
        .unwrap();
    assert_eq!(epochs(&image), (6, 12), "the same leader again");
    image.replay(&change(Some(LeaderChange::Nobody))).unwrap();
    assert_eq!(epochs(&image), (7, 13), "nobody");
}

#[test]
fn producer_ids_never_go_back() {
    let allocated = |next| Record::ProducerIdsAllocated {
        broker: BrokerId(1),
        broker_epoch: BrokerEpoch(1),
        next: ProducerId(next),
    };
    let out_of_order = |given| ReplayErrorKind::ProducerIdsOutOfOrder {
        current: ProducerId(1000),
        given: ProducerId(given),
    };
    assert_eq!(replay_error(allocated(1000)), out_of_order(1000));
    assert_eq!(replay_error(allocated(5)), out_of_order(5));
}

#[test]
fn unsupported_feature_level_stops_replay() {
    let unsupported = |name: &str, level| ReplayErrorKind::UnsupportedFeature {
        name: name.to_owned(),
        level,
    };
    let set = |name: &str, level| Record::FeatureLevelSet {
        name: name.to_owned(),
        level,
    };
    assert_eq!(
        replay_error(set("metadata.version", 34)),
        unsupported("metadata.version", 34)
    );
    assert_eq!(
        replay_error(set("flying.version", 1)),
        unsupported("flying.version", 1)
    );
}

#[test]
fn deleting_a_topic_deletes_its_configuration() {
    let mut image = image();
    let resource = ConfigResource::Topic("orders".to_owned());
    let set = Record::ConfigChanged {
        resource: resource.clone(),
        key: "retention.ms".to_owned(),
        value: Some("1".to_owned()),
    };
    image.replay(&set).unwrap();
    assert_eq!(image.config(&resource, "retention.ms"), Some("1"));
    image.replay(&Record::TopicDeleted { topic: TOPIC }).unwrap();
    assert_eq!(image.config(&resource, "retention.ms"), None);
    let error = image.replay(&set).unwrap_err();
    assert_eq!(error.kind, ReplayErrorKind::UnknownTopicName("orders".to_owned()));
}

#[test]
fn clearing_the_elr_bumps_the_partition_epoch_once() {
    let mut image = image();
    image
        .replay(&Record::EligibleReplicasCleared { topic: None })
        .unwrap();
    image
        .replay(&Record::EligibleReplicasCleared { topic: Some(TOPIC) })
        .unwrap();
    let existing = image.partition(partition(0)).unwrap();
    assert!(existing.elr.is_empty());
    assert_eq!(existing.epoch, PartitionEpoch(11), "once only");
    assert_eq!(existing.leader_epoch, LeaderEpoch(5));
}

/// Otherwise, changing `min.insync.replicas` while the only broker with the data is shut down would leave the partition
/// without an eligible leader forever.
#[test]
fn partition_with_an_empty_isr_keeps_its_elr() {
    let mut image = image();
    let mut left = PartitionChanged::new(partition(0));
    left.isr = Some(vec![]);
    left.leader = Some(LeaderChange::Nobody);
    left.elr = Some(vec![BrokerId(1), BrokerId(2)]);
    left.last_known_leader = Some(Some(BrokerId(1)));
    image.replay(&Record::PartitionChanged(left)).unwrap();
    let before = image.partition(partition(0)).unwrap().clone();

    image
        .replay(&Record::EligibleReplicasCleared { topic: None })
        .unwrap();

    assert_eq!(image.partition(partition(0)).unwrap(), &before);
}

#[test]
fn acl_is_added_once_and_removed_once() {
    let acl = Acl {
        resource_type: ResourceType::Topic,
        pattern_type: PatternType::Literal,
        name: "orders".to_owned(),
        principal: "User:alice".to_owned(),
        host: "*".to_owned(),
        operation: Operation::Read,
        permission: Permission::Allow,
    };
    let (added, removed) = (Record::AclAdded(acl.clone()), Record::AclRemoved(acl));
    assert_eq!(replay_error(removed.clone()), ReplayErrorKind::UnknownAcl);

    let mut image = image();
    image.replay(&added).unwrap();
    assert_eq!(image.replay(&added).unwrap_err().kind, ReplayErrorKind::AclExists);
    image.replay(&removed).unwrap();
    assert!(image.security.acls.is_empty());
}
