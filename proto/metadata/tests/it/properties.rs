//! Properties of the image over random histories: snapshots round-trip, batch boundaries do not matter, a delta turns
//! one image into the other, and every intermediate image is valid.

use std::collections::BTreeSet;

use ids::Uuid;
use ids::*;
use metadata::batch::{MetadataBatch, Provenance};
use metadata::delta::{ChangedKeys, Delta};
use metadata::feature;
use metadata::image::{Image, Partition};
use metadata::record::*;
use metadata::replay::{ReplayOutcome, SkipReason};
use metadata::security::{
    Acl, EntityName, Operation, PatternType, Permission, QuotaEntity, QuotaKey, Rate, ResourceType,
    ScramCredential, ScramMechanism,
};
use metadata::snapshot::snapshot_records;
use proptest::prelude::*;

/// One step of a history: small numbers from which a valid record for the current image is derived.
#[derive(Clone, Copy, Debug)]
struct Choice {
    kind: u8,
    a: u8,
    b: u8,
    c: u8,
}

fn choices() -> impl Strategy<Value = Vec<Choice>> {
    let choice = (any::<u8>(), any::<u8>(), any::<u8>(), any::<u8>());
    let choice = choice.prop_map(|(kind, a, b, c)| Choice { kind, a, b, c });
    proptest::collection::vec(choice, 1..120)
}

fn pick<T: Copy>(items: &[T], by: u8) -> Option<T> {
    items.get(usize::from(by).checked_rem(items.len())?).copied()
}

/// Generates a record that is valid for the image.
fn record(image: &Image, choice: Choice) -> Record {
    let Choice { kind, a, b, c } = choice;
    let brokers: Vec<BrokerId> = image.brokers.keys().copied().collect();
    let topics: Vec<TopicId> = image.topics.keys().copied().collect();
    let generated = match kind % 20 {
        0 | 1 => Some(registered(image, BrokerId(i32::from(a % 5)), b)),
        2 | 3 => pick(&brokers, a).map(|broker| registration_changed(image, broker, b)),
        4 => pick(&brokers, a)
            .filter(|_| c.is_multiple_of(4))
            .map(|broker| Record::BrokerUnregistered {
                broker,
                epoch: image.brokers[&broker].epoch,
            }),
        5 => Some(topic_created(image, a)),
        6 => pick(&topics, a)
            .filter(|_| c.is_multiple_of(4))
            .map(|topic| Record::TopicDeleted { topic }),
        7 | 8 => pick(&topics, a).map(|topic| partition_created(image, topic, b, c)),
        9..=11 => pick(&topics, a).and_then(|topic| partition_changed(image, topic, b, c)),
        12 => Some(config_changed(image, &topics, a, b, c)),
        13 => Some(feature_level(a, b)),
        14 => Some(Record::ProducerIdsAllocated {
            broker: BrokerId(1),
            broker_epoch: BrokerEpoch(0),
            next: ProducerId(image.next_producer_id.0 + i64::from(a) + 1),
        }),
        15 | 16 => Some(acl_changed(image, a, b, c)),
        17 => Some(quota_set(a, b, c)),
        18 => Some(credential_set(a, b, c)),
        _ if c.is_multiple_of(8) => Some(Record::AccessBegun),
        _ => Some(Record::EligibleReplicasCleared {
            topic: pick(&topics, a).filter(|_| b.is_multiple_of(2)),
        }),
    };
    generated.unwrap_or(Record::NoOp)
}

fn registered(image: &Image, broker: BrokerId, b: u8) -> Record {
    let existing = image.brokers.get(&broker);
    let (epoch, incarnation) = match existing {
        Some(existing) if b.is_multiple_of(3) => (existing.epoch, existing.incarnation),
        _ => (
            BrokerEpoch(image.next_offset.0),
            IncarnationId(Uuid(u128::try_from(image.next_offset.0).unwrap() + 1)),
        ),
    };
    Record::BrokerRegistered(BrokerRegistered {
        broker,
        epoch,
        registered_at: existing
            .filter(|existing| existing.epoch == epoch)
            .map(|existing| existing.registered_at),
        incarnation,
        endpoints: vec![],
        features: feature::supported_features(),
        rack: b.is_multiple_of(2).then(|| "a".to_owned()),
        directories: vec![DirectoryId(Uuid(500 + u128::from(b)))],
        fenced: true,
        in_controlled_shutdown: false,
        static_min_isr: None,
        has_object_store: false,
        is_ephemeral: false,
    })
}

fn registration_changed(image: &Image, broker: BrokerId, b: u8) -> Record {
    let bit = |at: u8| b & (1 << at) != 0;
    Record::BrokerRegistrationChanged(BrokerRegistrationChanged {
        broker,
        epoch: image.brokers[&broker].epoch,
        fenced: bit(0).then_some(bit(1)),
        in_controlled_shutdown: bit(2).then_some(bit(3)),
        directories: bit(4).then(|| vec![DirectoryId(Uuid(900))]),
    })
}

fn topic_created(image: &Image, a: u8) -> Record {
    let name = format!("topic-{}", a % 6);
    if image.topic_names.contains_key(&name) {
        return Record::NoOp;
    }
    Record::TopicCreated {
        topic: TopicId(Uuid(
            u128::try_from(image.next_offset.0).unwrap() << 64 | u128::from(a),
        )),
        name,
    }
}

fn subset(of: &[BrokerId], bits: u8) -> Vec<BrokerId> {
    let chosen = of.iter().enumerate().filter(|(at, _)| bits & (1 << at) != 0);
    chosen.map(|(_, id)| *id).collect()
}

fn partition_created(image: &Image, topic: TopicId, b: u8, c: u8) -> Record {
    let all: Vec<BrokerId> = (0..5).map(BrokerId).collect();
    let replicas = subset(&all, b | 1);
    let isr = subset(&replicas, c);
    Record::PartitionCreated(PartitionCreated {
        partition: PartitionId {
            topic,
            index: PartitionIndex(i32::try_from(image.topics[&topic].partitions.len()).unwrap()),
        },
        state: Partition {
            directories: vec![DirectoryId::UNASSIGNED; replicas.len()],
            leader: isr.first().copied(),
            isr,
            replicas,
            elr: vec![],
            last_known_leader: None,
            last_known_elr: Vec::new(),
            last_unclean_epoch: None,
            retained_min_isr: None,
            adding_replicas: vec![],
            removing_replicas: vec![],
            recovery: LeaderRecovery::Recovered,
            leader_epoch: LeaderEpoch(0),
            epoch: PartitionEpoch(0),
        },
    })
}

fn partition_changed(image: &Image, topic: TopicId, b: u8, c: u8) -> Option<Record> {
    let partitions = &image.topics[&topic].partitions;
    let indexes: Vec<PartitionIndex> = partitions.keys().copied().collect();
    let index = pick(&indexes, b)?;
    let existing = &partitions[&index];
    let isr = subset(&existing.replicas, c);
    let others: Vec<BrokerId> = existing
        .replicas
        .iter()
        .copied()
        .filter(|id| !isr.contains(id))
        .collect();
    let leader = pick(&isr, b >> 4);
    Some(Record::PartitionChanged(PartitionChanged {
        leader: Some(leader.map_or(LeaderChange::Nobody, LeaderChange::To)),
        elr: Some(subset(&others, b)),
        last_known_leader: leader.is_none().then_some(existing.leader),
        isr: Some(isr),
        recovery: c.is_multiple_of(7).then_some(LeaderRecovery::Recovering),
        ..PartitionChanged::new(PartitionId { topic, index })
    }))
}

fn config_changed(image: &Image, topics: &[TopicId], a: u8, b: u8, c: u8) -> Record {
    let topic = pick(topics, a).map(|id| ConfigResource::Topic(image.topics[&id].name.clone()));
    let resource = match b % 5 {
        0 => ConfigResource::ClusterDefault,
        1 => ConfigResource::Broker(BrokerId(1)),
        2 => ConfigResource::Group("g".to_owned()),
        _ => topic.unwrap_or(ConfigResource::ClientMetrics("m".to_owned())),
    };
    Record::ConfigChanged {
        resource,
        key: format!("key-{}", c % 3),
        value: (!c.is_multiple_of(4)).then(|| c.to_string()),
    }
}

fn feature_level(a: u8, b: u8) -> Record {
    let (name, level) = match a % 2 {
        0 => (
            feature::METADATA_VERSION,
            feature::METADATA_VERSION_MIN + i16::from(b % 9),
        ),
        _ => (feature::ELIGIBLE_LEADER_REPLICAS, i16::from(b % 2)),
    };
    Record::FeatureLevelSet {
        name: name.to_owned(),
        level,
    }
}

/// Adds the ACL if it is missing, and removes it otherwise.
fn acl_changed(image: &Image, a: u8, b: u8, c: u8) -> Record {
    let acl = Acl {
        resource_type: pick(ResourceType::ALL, a).unwrap(),
        pattern_type: pick(PatternType::ALL, b).unwrap(),
        name: format!("name-{}", b % 3),
        principal: format!("User:{}", c % 3),
        host: "*".to_owned(),
        operation: pick(Operation::ALL, c % 4).unwrap(),
        permission: Permission::Allow,
    };
    if image.security.acls.contains(&acl) {
        Record::AclRemoved(acl)
    } else {
        Record::AclAdded(acl)
    }
}

fn quota_set(a: u8, b: u8, c: u8) -> Record {
    let name = |n: u8| match n % 3 {
        0 => EntityName::Default,
        n => EntityName::Named(n.to_string()),
    };
    let entity = match a % 4 {
        0 => QuotaEntity::User(name(b)),
        1 => QuotaEntity::Client(name(b)),
        2 => QuotaEntity::UserClient(name(b), name(b / 3)),
        _ => QuotaEntity::Ip(name(b)),
    };
    Record::QuotaSet {
        entity,
        key: pick(&QuotaKey::ALL, c).unwrap(),
        rate: Rate::new(f64::from(c / 5 % 4)),
    }
}

fn credential_set(a: u8, b: u8, c: u8) -> Record {
    Record::ScramCredentialSet {
        user: format!("user-{}", a % 3),
        mechanism: pick(&ScramMechanism::ALL, b).unwrap(),
        credential: (!c.is_multiple_of(3)).then(|| ScramCredential {
            salt: vec![c].into(),
            stored_key: vec![c, c].into(),
            server_key: vec![].into(),
            iterations: i32::from(c),
        }),
    }
}

/// Returns the records of a history, and the image after each one.
fn history(choices: &[Choice]) -> (Vec<Record>, Vec<Image>) {
    let mut image = Image::default();
    let mut records = Vec::new();
    let mut images = vec![image.clone()];
    for choice in choices {
        let record = record(&image, *choice);
        image.replay(&record).unwrap();
        records.push(record);
        images.push(image.clone());
    }
    (records, images)
}

fn batches(records: &[Record], cuts: &[u8], term: Term) -> Vec<MetadataBatch> {
    let mut batches = Vec::new();
    let mut rest = records;
    let mut base = 0;
    let mut cuts = cuts.iter().cycle();
    while !rest.is_empty() {
        let size = usize::from(*cuts.next().unwrap() % 9 + 1).min(rest.len());
        batches.push(MetadataBatch {
            decided_in_term: term,
            base_offset: MetadataOffset(base),
            provenance: Provenance::default(),
            records: rest[..size].to_vec(),
        });
        base += i64::try_from(size).unwrap();
        rest = &rest[size..];
    }
    batches
}

/// Checks the invariants of an image.
fn check_invariants(image: &Image) {
    let mut led = BTreeSet::new();
    let mut leaderless = BTreeSet::new();
    for (id, topic) in &image.topics {
        assert_eq!(
            image.topic_names.get(&topic.name),
            Some(id),
            "names lead to topics"
        );
        for (position, (index, partition)) in (0..).zip(&topic.partitions) {
            assert_eq!(index.0, position, "partitions are dense");
            let overlap = partition.isr.iter().any(|id| partition.elr.contains(id));
            assert!(!overlap, "the ISR and the ELR do not overlap");
            let leads = partition
                .leader
                .is_none_or(|leader| partition.isr.contains(&leader));
            assert!(leads, "the leader is in the ISR");
            let at = PartitionId {
                topic: *id,
                index: *index,
            };
            match partition.leader {
                Some(leader) => led.insert((leader, at)),
                None => leaderless.insert((BrokerId(0), at)),
            };
            for broker in (0..5).map(BrokerId) {
                let lookup = image.lookup();
                let holds = |list: &[BrokerId]| list.contains(&broker);
                assert_eq!(
                    lookup.with_isr_member(broker).any(|listed| listed == at),
                    holds(&partition.isr)
                );
                assert_eq!(
                    lookup.with_elr_member(broker).any(|listed| listed == at),
                    holds(&partition.elr)
                );
                assert_eq!(
                    lookup.assigned_to(broker).any(|listed| listed == at),
                    holds(&partition.replicas)
                );
            }
        }
    }
    assert_eq!(image.topic_names.len(), image.topics.len());
    let listed = (0..5)
        .map(BrokerId)
        .flat_map(|id| image.lookup().led_by(id).map(move |at| (id, at)));
    assert_eq!(listed.collect::<BTreeSet<_>>(), led, "leaders are listed");
    let listed: BTreeSet<_> = image.lookup().leaderless().map(|at| (BrokerId(0), at)).collect();
    assert_eq!(listed, leaderless, "what has no leader is listed");
    assert_eq!(image.lookup().leaderless_count(), leaderless.len());
}

proptest! {
    #[test]
    fn snapshot_round_trips(choices in choices()) {
        let (_, images) = history(&choices);
        let image = images.last().unwrap();
        let again = Image::from_snapshot(image.snapshot_header(), snapshot_records(image)).unwrap();
        prop_assert_eq!(&again, image);
        prop_assert!(snapshot_records(&again).eq(snapshot_records(image)));
    }

    #[test]
    fn batch_boundaries_do_not_affect_the_image(choices in choices(), cuts in proptest::collection::vec(any::<u8>(), 1..8)) {
        let (records, images) = history(&choices);
        let mut image = Image::default();
        for batch in batches(&records, &cuts, Term(4)) {
            let decoded = MetadataBatch::decode(&batch.encode()).unwrap();
            prop_assert_eq!(image.apply(&decoded, Term(4)).unwrap(), ReplayOutcome::Applied);
        }
        let mut expected = images.last().unwrap().clone();
        expected.last_term = Term(4);
        let start = metadata::rollback::TermStart { term: Term(4), offset: MetadataOffset(0), id: 0 };
        expected.terms = metadata::rollback::TermHistory::new(&[start]);
        prop_assert_eq!(image, expected);
    }

    #[test]
    fn applying_a_delta_yields_the_target_image(choices in choices(), from in any::<u8>()) {
        let (_, images) = history(&choices);
        let before = &images[usize::from(from) % images.len()];
        let after = images.last().unwrap();
        let delta = Delta::between(before, after);
        let mut image = before.clone();
        delta.apply(&mut image);
        prop_assert_eq!(&image, after);
        prop_assert!(Delta::between(after, after).is_empty());
    }

    #[test]
    fn tracked_delta_equals_the_compared_delta(choices in choices()) {
        let (records, _) = history(&choices);
        let before = Image::default();
        let mut after = before.clone();
        let mut touched = ChangedKeys::default();
        for batch in batches(&records, &[7], Term(1)) {
            after.apply_tracked(&batch, Term(1), &mut touched).unwrap();
        }
        prop_assert_eq!(Delta::from_changed_keys(&touched, &before, &after), Delta::between(&before, &after));
    }

    #[test]
    fn every_intermediate_image_satisfies_the_invariants(choices in choices()) {
        let (_, images) = history(&choices);
        images.iter().for_each(check_invariants);
    }

    #[test]
    fn batch_with_wrong_offset_or_term_is_skipped(
        choices in choices(),
        shift in prop_oneof![-3_i64..0, 1_i64..4],
    ) {
        let (_, images) = history(&choices);
        let before = images.last().unwrap();
        let mut batch = batches(&[Record::NoOp], &[1], Term(2)).remove(0);
        batch.base_offset = MetadataOffset(before.next_offset.0 + shift);
        let mut image = before.clone();
        let expected = SkipReason::OtherOffset { held: before.next_offset, given: batch.base_offset };
        prop_assert_eq!(image.apply(&batch, Term(2)).unwrap(), ReplayOutcome::Skipped(expected));
        batch.base_offset = before.next_offset;
        let expected = SkipReason::OtherTerm { entry: Term(3), decided: Term(2) };
        prop_assert_eq!(image.apply(&batch, Term(3)).unwrap(), ReplayOutcome::Skipped(expected));
        prop_assert_eq!(&image, before);
    }

    #[test]
    fn a_batch_with_a_contradiction_changes_nothing(choices in choices()) {
        let (_, images) = history(&choices);
        let before = images.last().unwrap();
        // No generated history uses this ID.
        let unknown = Record::TopicDeleted { topic: TopicId(Uuid(u128::MAX)) };
        let mut batch = batches(&[Record::NoOp, unknown.clone()], &[8], Term(2)).remove(0);
        batch.base_offset = before.next_offset;
        let mut image = before.clone();
        let error = image.apply(&batch, Term(2)).unwrap_err();
        prop_assert_eq!(error.offset, before.next_offset.next());
        prop_assert_eq!(*error.record, unknown);
        prop_assert_eq!(&image, before);
    }
}
