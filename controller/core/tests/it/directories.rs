//! Tests of directory assignment on brokers with several log directories (R3.80, R3.82).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use controller_core::command::{
    Command, CreatePartitions, CreateTopics, NewPartitions, NewTopic, ReplicaAssignment, Reply,
};
use controller_core::leaders::broker_changes::{self, ShutdownKind};
use controller_core::liveness::StreamEnd;
use ids::{BrokerId, DirectoryId, PartitionId, Uuid};
use metadata::image::Image;
use metadata::record::{PartitionChanged, Record};

use crate::fixture::{Fixture, settings};

/// Directory `n` of broker `id`.
fn directory(id: i32, n: u128) -> DirectoryId {
    DirectoryId(Uuid(u128::try_from(id).unwrap() * 1000 + n))
}

fn directories_of(id: i32) -> Vec<DirectoryId> {
    (1..=3).map(|n| directory(id, n)).collect()
}

/// Returns unfenced brokers 1 to 3, with three directories each.
fn fixture() -> Fixture {
    let mut fixture = Fixture::new(settings(&[]));
    for id in 1..=3 {
        let mut command = fixture.registration(BrokerId(id));
        command.directories = directories_of(id);
        fixture.register(command).unwrap();
        fixture.send_heartbeat(fixture.heartbeat(BrokerId(id))).unwrap();
    }
    fixture
}

fn create(fixture: &mut Fixture, topics: Vec<NewTopic>) {
    let command = Command::CreateTopics(CreateTopics {
        topics,
        validate_only: false,
        timeout_ms: 1000,
        strict_quota: false,
        entropy: 7,
    });
    let Ok(Reply::TopicsCreated(created)) = fixture.call(command) else {
        panic!("topics are created");
    };
    assert!(created.iter().all(|topic| topic.result.is_ok()), "{created:?}");
}

/// Returns a topic with replicas on all three brokers.
fn topic(name: &str, partitions: i32) -> NewTopic {
    NewTopic {
        name: name.to_owned(),
        partitions: Some(partitions),
        replication_factor: Some(3),
        ..NewTopic::default()
    }
}

fn on_broker_1(name: &str, partitions: i32) -> NewTopic {
    let alone = |partition| ReplicaAssignment {
        partition,
        replicas: vec![BrokerId(1)],
    };
    NewTopic {
        name: name.to_owned(),
        assignments: (0..partitions).map(alone).collect(),
        ..NewTopic::default()
    }
}

/// Returns the number of a broker's replicas in each directory.
fn load(image: &Image, id: i32) -> BTreeMap<DirectoryId, usize> {
    let mut load = BTreeMap::new();
    for partition in image.topics.values().flat_map(|topic| topic.partitions.values()) {
        if let Some(index) = partition
            .replicas
            .iter()
            .position(|replica| *replica == BrokerId(id))
        {
            *load.entry(partition.directories[index]).or_default() += 1;
        }
    }
    load
}

fn expected_load(id: i32, counts: [usize; 3]) -> BTreeMap<DirectoryId, usize> {
    directories_of(id).into_iter().zip(counts).collect()
}

/// Returns the partitions in one directory of broker 1.
fn partitions_in(image: &Image, requested: DirectoryId) -> BTreeSet<PartitionId> {
    let on_1 = image.lookup().assigned_to(BrokerId(1));
    let is_in_directory = |id: &PartitionId| {
        let partition = image.partition(*id).unwrap();
        let index = partition
            .replicas
            .iter()
            .position(|replica| *replica == BrokerId(1))
            .unwrap();
        partition.directories[index] == requested
    };
    on_1.filter(is_in_directory).collect()
}

fn changes(records: &[Record]) -> BTreeMap<PartitionId, &PartitionChanged> {
    let changes = records.iter().filter_map(|record| match record {
        Record::PartitionChanged(change) => Some((change.partition, change)),
        _ => None,
    });
    changes.collect()
}

#[test]
fn the_topics_of_one_request_are_spread_over_the_directories_together() {
    let mut world = fixture();
    create(&mut world, vec![topic("a", 1), topic("b", 1), topic("c", 4)]);
    for id in 1..=3 {
        assert_eq!(load(world.image(), id), expected_load(id, [2, 2, 2]));
    }
}

#[test]
fn thousands_of_partitions_of_one_request_are_spread_evenly() {
    let mut world = fixture();
    create(&mut world, vec![topic("orders", 9_999)]);
    for id in 1..=3 {
        assert_eq!(load(world.image(), id), expected_load(id, [3333, 3333, 3333]));
    }
}

#[test]
fn assignment_counts_existing_replicas_and_breaks_ties_by_registration_order() {
    let mut world = fixture();
    create(&mut world, vec![on_broker_1("by-hand", 4)]);
    assert_eq!(load(world.image(), 1), expected_load(1, [2, 1, 1]));

    create(&mut world, vec![topic("orders", 2)]);
    assert_eq!(load(world.image(), 1), expected_load(1, [2, 2, 2]));
    let first_two = expected_load(2, [1, 1, 0])
        .into_iter()
        .filter(|(_, count)| *count > 0);
    assert_eq!(load(world.image(), 2), first_two.collect());

    let additional = |name: &str, count, manual: Option<Vec<i32>>| NewPartitions {
        name: name.to_owned(),
        count,
        assignments: manual.map(|ids| vec![ids.into_iter().map(BrokerId).collect()]),
    };
    let command = Command::CreatePartitions(CreatePartitions {
        topics: vec![
            additional("orders", 4, None),
            additional("by-hand", 5, Some(vec![1])),
        ],
        validate_only: false,
        timeout_ms: 1000,
        strict_quota: false,
        entropy: 7,
    });
    world.call(command).unwrap();
    assert_eq!(load(world.image(), 1), expected_load(1, [3, 3, 3]));
    assert_eq!(load(world.image(), 2), expected_load(2, [2, 1, 1]));
}

#[test]
fn failed_directory_affects_only_its_own_replicas() {
    let mut world = fixture();
    create(&mut world, vec![topic("orders", 12)]);
    let failed = directory(1, 2);
    let lost = partitions_in(world.image(), failed);
    assert_eq!(lost.len(), 4);

    let image = world.image().clone();
    let records = broker_changes::handle_directories_offline(&image, &settings(&[]), BrokerId(1), &[failed]);

    let changes = changes(&records);
    assert_eq!(changes.keys().copied().collect::<BTreeSet<_>>(), lost);
    for (id, change) in changes {
        let isr = change.isr.as_ref().unwrap();
        assert!(!isr.contains(&BrokerId(1)), "{id}: {isr:?}");
        let led = image.partition(id).unwrap().leader == Some(BrokerId(1));
        assert_eq!(change.leader.is_some(), led, "{id}");
    }
}

#[test]
fn replacement_directory_gets_the_lost_replicas_outside_the_isr() {
    let mut world = fixture();
    create(&mut world, vec![topic("orders", 12)]);
    let image = world.image().clone();
    let (gone, new) = (directory(1, 2), directory(1, 9));
    let lost = partitions_in(&image, gone);
    let directories = [directory(1, 1), new, directory(1, 3)];

    let records = broker_changes::handle_broker_restart(
        &image,
        &settings(&[]),
        BrokerId(1),
        ShutdownKind::Clean,
        &directories,
    );

    let moved: BTreeMap<_, _> = changes(&records)
        .into_iter()
        .filter(|(_, change)| change.directories.is_some())
        .collect();
    assert_eq!(moved.keys().copied().collect::<BTreeSet<_>>(), lost);
    for (id, change) in &moved {
        let partition = image.partition(*id).unwrap();
        let index = partition
            .replicas
            .iter()
            .position(|replica| *replica == BrokerId(1))
            .unwrap();
        // The new directory is empty and the others have four replicas each, so it gets all four.
        assert_eq!(change.directories.as_ref().unwrap()[index], new, "{id}");
        assert!(!change.isr.as_ref().unwrap().contains(&BrokerId(1)), "{id}");
    }
}

#[test]
fn replicas_of_a_removed_directory_are_spread_over_the_others() {
    let mut world = fixture();
    create(&mut world, vec![topic("orders", 12)]);
    let mut command = world.registration(BrokerId(1));
    command.directories = vec![directory(1, 1), directory(1, 3)];
    world.close(BrokerId(1), StreamEnd::Goodbye);
    world.register(command).unwrap();
    let half = [(directory(1, 1), 6), (directory(1, 3), 6)];
    assert_eq!(load(world.image(), 1), BTreeMap::from(half));
}

/// Covers metadata written before the controller assigned directories.
#[test]
fn unassigned_replica_stays_unassigned_after_a_restart() {
    let mut world = fixture();
    create(&mut world, vec![on_broker_1("orders", 1)]);
    let mut image = world.image().clone();
    let id = image.lookup().assigned_to(BrokerId(1)).next().unwrap();
    let mut topic = (*image.topics[&id.topic]).clone();
    let mut partition = (*topic.partitions[&id.index]).clone();
    partition.directories = vec![DirectoryId::UNASSIGNED];
    topic.partitions.insert(id.index, Arc::new(partition));
    image.topics.insert(id.topic, Arc::new(topic));

    let records = broker_changes::handle_broker_restart(
        &image,
        &settings(&[]),
        BrokerId(1),
        ShutdownKind::Clean,
        &[directory(1, 9)],
    );

    let changes = changes(&records);
    assert!(
        changes.values().all(|change| change.directories.is_none()),
        "{changes:?}"
    );
}
