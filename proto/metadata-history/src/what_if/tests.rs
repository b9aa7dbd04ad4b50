//! Tests of the forecast. The simulator compares it with what really happens.

use std::sync::Arc;

use ids::{
    BrokerEpoch, BrokerId, ControllerId, DirectoryId, IncarnationId, LeaderEpoch, MetadataOffset,
    PartitionEpoch, PartitionIndex, TopicId, Uuid,
};
use metadata::image::{Broker, Image, Partition, Topic};
use metadata::record::ConfigResource;
use metadata::wal::StoreReport;

use super::{Failure, Forecast, NodeFacts, Voter, Weakness};

const DISK: DirectoryId = DirectoryId(Uuid(1000));
const BROKER_1: Failure = Failure::Broker(BrokerId(1));
const MIN_ISR_2: (&str, &str) = ("min.insync.replicas", "2");

/// Returns brokers from 1 on, with one disk each, in these racks. An empty name is no rack.
fn brokers(racks: &[&str]) -> Image {
    let mut image = Image::default();
    for (id, rack) in (1..).zip(racks) {
        let broker = Broker {
            epoch: BrokerEpoch(1),
            registered_at: MetadataOffset(0),
            incarnation: IncarnationId(Uuid(1)),
            endpoints: Vec::new(),
            features: Vec::new(),
            rack: Some((*rack).to_owned()).filter(|rack| !rack.is_empty()),
            static_min_isr: Some(1),
            has_object_store: true,
            is_ephemeral: false,
            directories: vec![DISK],
            cordoned: Vec::new(),
            fenced: false,
            in_controlled_shutdown: false,
        };
        image.brokers.insert(BrokerId(id), Arc::new(broker));
    }
    image
}

fn ids(brokers: &[i32]) -> Vec<BrokerId> {
    brokers.iter().copied().map(BrokerId).collect()
}

/// Returns a partition with a full ISR.
fn on(replicas: &[i32]) -> Partition {
    Partition {
        replicas: ids(replicas),
        directories: vec![DISK; replicas.len()],
        isr: ids(replicas),
        elr: Vec::new(),
        last_known_elr: Vec::new(),
        last_known_leader: None,
        adding_replicas: Vec::new(),
        removing_replicas: Vec::new(),
        leader: Some(BrokerId(replicas[0])),
        recovery: Default::default(),
        leader_epoch: LeaderEpoch(0),
        epoch: PartitionEpoch(0),
        last_unclean_epoch: None,
        retained_min_isr: None,
    }
}

fn add_topic(image: &mut Image, name: &str, state: Partition, configs: &[(&str, &str)]) {
    let id = TopicId(Uuid(100 + image.topics.len() as u128));
    let topic = Topic {
        id,
        name: name.to_owned(),
        partitions: [(PartitionIndex(0), Arc::new(state))].into_iter().collect(),
    };
    image.topics.insert(id, Arc::new(topic));
    image.topic_names.insert(name.to_owned(), id);
    let configs = configs
        .iter()
        .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
    image.configs.insert(
        ConfigResource::Topic(name.to_owned()),
        Arc::new(configs.collect()),
    );
}

fn edit_broker(image: &mut Image, id: i32, edit: impl FnOnce(&mut Broker)) {
    edit(Arc::make_mut(image.brokers.get_mut(&BrokerId(id)).unwrap()));
}

/// Returns available voters from 101 on, in these racks.
fn voters(racks: &[&str]) -> NodeFacts {
    let voter = |rack: &&str| Voter {
        is_available: true,
        rack: Some((*rack).to_owned()).filter(|rack| !rack.is_empty()),
    };
    NodeFacts {
        voters: (101..).map(ControllerId).zip(racks.iter().map(voter)).collect(),
        ..NodeFacts::default()
    }
}

fn one_partition(racks: &[&str], state: Partition, configs: &[(&str, &str)]) -> Image {
    let mut image = brokers(racks);
    add_topic(&mut image, "orders", state, configs);
    image
}

/// Names the effects of a failure, and the weakness of the first partition.
fn effects_with(image: &Image, facts: &NodeFacts, failure: &Failure) -> (String, Option<Weakness>) {
    let cost = &Forecast::new(image, facts).costs[failure];
    let effects = [
        ("offline", !cost.offline.is_empty()),
        ("read-only", !cost.read_only.is_empty()),
        ("lost", !cost.lost.is_empty()),
        ("power", !cost.lost_in_power_failure.is_empty()),
        ("quorum", cost.stops_quorum),
        ("metadata", cost.loses_metadata),
    ];
    let names = Vec::from_iter(
        effects
            .iter()
            .filter(|(_, applies)| *applies)
            .map(|(name, _)| *name),
    );
    (
        names.join(" "),
        cost.weaknesses.first().map(|(_, weakness)| *weakness),
    )
}

fn effects(image: &Image, failure: &Failure) -> (String, Option<Weakness>) {
    effects_with(image, &voters(&[""; 3]), failure)
}

fn rack(name: &str) -> Failure {
    Failure::Rack(name.to_owned())
}

#[test]
fn three_machines_tolerate_every_failure() {
    let racks = ["a", "b", "c"];
    let image = one_partition(&racks, on(&[1, 2, 3]), &[MIN_ISR_2]);
    let forecast = Forecast::new(&image, &voters(&racks));
    assert_eq!(forecast.costs.len(), 12);
    assert!(forecast.unavailable.is_empty() && forecast.costs.values().all(|cost| cost.is_harmless()));
}

#[test]
fn sole_replica_survives_a_power_failure_only_if_it_fsyncs() {
    let image = one_partition(&["", ""], on(&[1]), &[]);
    let too_few = Some(Weakness::TooFewReplicas { min_isr: 1 });
    assert_eq!(effects(&image, &BROKER_1), ("offline lost power".into(), too_few));
    assert_eq!(effects(&image, &Failure::Broker(BrokerId(2))).0, "");

    let facts = NodeFacts {
        syncing_brokers: [BrokerId(1)].into(),
        ..voters(&[""])
    };
    assert_eq!(effects_with(&image, &facts, &BROKER_1).0, "offline lost");
    let image = one_partition(&[""], on(&[1]), &[("flush.messages", "1")]);
    assert_eq!(effects(&image, &BROKER_1).0, "offline lost");
}

#[test]
fn rack_with_two_of_three_replicas_stops_writes() {
    let image = one_partition(&["a", "a", "b"], on(&[1, 2, 3]), &[MIN_ISR_2]);
    assert_eq!(
        effects(&image, &rack("a")),
        ("read-only".into(), Some(Weakness::SharedRack { min_isr: 2 }))
    );
    assert_eq!(
        Forecast::new(&image, &voters(&[""])).costs[&rack("a")]
            .read_only
            .len(),
        1
    );
    assert_eq!(effects(&image, &rack("b")).0, "");
}

#[test]
fn disk_affects_only_its_replicas_and_those_whose_disk_is_unknown() {
    let other = DirectoryId(Uuid(1001));
    let effect_on = |directory| {
        let state = Partition {
            directories: vec![directory],
            ..on(&[1])
        };
        let mut image = one_partition(&[""], state, &[]);
        edit_broker(&mut image, 1, |broker| broker.directories.push(other));
        effects(&image, &Failure::Disk(BrokerId(1), other)).0
    };
    assert_eq!(
        [DISK, other, DirectoryId::UNASSIGNED].map(effect_on),
        ["", "offline lost", "offline lost"]
    );
}

#[test]
fn member_of_the_elr_counts_only_while_it_runs() {
    let state = Partition {
        isr: ids(&[1]),
        elr: ids(&[2]),
        ..on(&[1, 2])
    };
    let mut image = one_partition(&["", ""], state, &[MIN_ISR_2]);
    assert_eq!(Forecast::new(&image, &voters(&[""])).unavailable.len(), 1);
    assert_eq!(effects(&image, &BROKER_1).0, "");

    edit_broker(&mut image, 2, |broker| broker.fenced = true);
    assert_eq!(effects(&image, &BROKER_1).0, "offline lost power");
}

#[test]
fn unclean_election_keeps_the_partition_online_and_loses_even_fsynced_records() {
    let state = Partition {
        isr: ids(&[1]),
        ..on(&[1, 2])
    };
    let configs = [
        ("unclean.leader.election.enable", "true"),
        ("flush.messages", "1"),
    ];
    let image = one_partition(&["", ""], state, &configs);
    assert_eq!(
        effects(&image, &BROKER_1),
        ("lost power".into(), Some(Weakness::OutOfSync))
    );
}

#[test]
fn move_is_judged_by_its_intended_replicas() {
    let weakness = |removing: &[i32]| {
        let state = Partition {
            isr: ids(&[1]),
            adding_replicas: ids(&[2]),
            removing_replicas: ids(removing),
            ..on(&[1, 2])
        };
        effects(&one_partition(&["", ""], state, &[]), &BROKER_1).1
    };
    assert_eq!(weakness(&[]), Some(Weakness::OutOfSync));
    assert_eq!(weakness(&[1]), Some(Weakness::TooFewReplicas { min_isr: 1 }));
}

#[test]
fn rack_with_most_voters_prevents_the_failover() {
    let image = one_partition(&["a", "b", "c"], on(&[1, 2, 3]), &[MIN_ISR_2]);
    let with = |racks: &[&str], failed| effects_with(&image, &voters(racks), &rack(failed));
    assert_eq!(
        with(&["a", "a", "b"], "a"),
        ("offline quorum".into(), Some(Weakness::NoQuorum))
    );
    assert_eq!(with(&["b", "b", "b"], "b").0, "read-only quorum metadata");
}

#[test]
fn voter_that_is_down_makes_the_others_critical() {
    let mut facts = voters(&[""; 3]);
    facts.voters.get_mut(&ControllerId(103)).unwrap().is_available = false;
    let first = Failure::Controller(ControllerId(101));
    assert_eq!(effects_with(&brokers(&[]), &facts, &first).0, "quorum");
    assert_eq!(
        effects_with(&brokers(&[]), &voters(&[""]), &first).0,
        "quorum metadata"
    );
}

#[test]
fn diskless_partition_needs_only_another_broker_with_a_working_store() {
    let mut image = one_partition(&["a", "a"], on(&[1]), &[("diskless.enable", "true")]);
    let stopped = ("offline".to_owned(), Some(Weakness::NoSuccessor));
    assert_eq!(effects(&image, &BROKER_1), stopped);

    let working = StoreReport {
        is_working: true,
        checked_at: MetadataOffset(1),
    };
    image.wal.reports.insert(BrokerId(2), working);
    assert_eq!(effects(&image, &BROKER_1).0, "");
    assert_eq!(effects(&image, &rack("a")), stopped);
}
