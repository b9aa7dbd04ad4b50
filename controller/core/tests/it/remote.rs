//! Commits of remote logs, and turning tiered storage on and off.

use controller_core::command::{
    AlterConfigs, Command, ConfigAlteration, ConfigChange, FeatureUpdate, RegisterBroker, Reply,
    UpdateFeatures, UpgradeType,
};
use controller_core::refusal::Refusal;
use ids::{BrokerId, LeaderEpoch, MetadataOffset, Offset, PartitionId, Uuid};
use metadata::delta::Delta;
use metadata::image::Image;
use metadata::record::ConfigResource;
use metadata::remote_log::{AttachedStore, ObjectId, ObjectRef, RemoteChange, RemoteImage, RemoteLog};
use metadata::snapshot::snapshot_records;

use crate::fixture::{Fixture, settings};
use crate::rollback::create;

const TIERED: (&str, &str) = ("remote.storage.enable", "true");
const DELETE_ON_DISABLE: (&str, &str) = ("remote.log.delete.on.disable", "true");

/// Returns three brokers with an object store, and the tiered topic `orders`.
fn cluster() -> Fixture {
    let mut cluster = Fixture::new(settings(&[]));
    for id in [1, 2, 3].map(BrokerId) {
        let registration = RegisterBroker {
            has_object_store: true,
            ..cluster.registration(id)
        };
        cluster.register(registration).unwrap();
        cluster.send_heartbeat(cluster.heartbeat(id)).unwrap();
    }
    create(&mut cluster, "orders", &[TIERED]);
    cluster
}

fn partition(cluster: &Fixture) -> PartitionId {
    cluster.image().partitions().next().unwrap().0
}

fn copied_to(cluster: &Fixture, end: i64, leader_epoch: i32) -> RemoteChange {
    let partition = partition(cluster);
    let manifest = ObjectRef {
        id: ObjectId {
            written_at: cluster.image().next_offset,
            random: 1,
        },
        size_bytes: 100,
    };
    let log = RemoteLog {
        end: Offset(end),
        manifest: Some(manifest),
        ..cluster.image().remote.log(partition)
    };
    RemoteChange::Log {
        partition,
        leader_epoch: LeaderEpoch(leader_epoch),
        log,
    }
}

/// Sends a change from the partition's leader, through its encoding.
fn commit(cluster: &mut Fixture, change: RemoteChange) -> bool {
    let broker = cluster
        .image()
        .partition(partition(cluster))
        .unwrap()
        .leader
        .unwrap();
    let (epoch, changes) = (
        cluster.image().brokers[&broker].epoch,
        vec![RemoteChange::decode(&change.encode()).unwrap()],
    );
    cluster
        .call(Command::CommitRemote {
            broker,
            epoch,
            changes,
        })
        .unwrap()
        == Reply::RemoteCommitted(vec![true])
}

pub fn configure(cluster: &mut Fixture, pairs: &[(&str, &str)]) -> Option<String> {
    let change = ConfigChange::Replace(
        pairs
            .iter()
            .map(|(key, value)| ((*key).into(), (*value).into()))
            .collect(),
    );
    let resources = vec![ConfigAlteration {
        resource: ConfigResource::Topic("orders".into()),
        change,
    }];
    match cluster.call(Command::AlterConfigs(AlterConfigs {
        controllers: [].into(),
        resources,
        validate_only: false,
    })) {
        Ok(Reply::ConfigsAltered(refusals)) => refusals[0].as_ref().map(ToString::to_string),
        other => panic!("unexpected reply: {other:?}"),
    }
}

pub fn downgrade(cluster: &mut Fixture) -> Result<Reply, Refusal> {
    let updates = vec![FeatureUpdate {
        name: "millrace.version".into(),
        level: 4,
        kind: Some(UpgradeType::UnsafeDowngrade),
    }];
    cluster.call(Command::UpdateFeatures(UpdateFeatures {
        unresponsive: [].into(),
        updates,
        validate_only: false,
        controllers: [].into(),
    }))
}

fn store(id: u128, copied_offset: i64) -> RemoteChange {
    RemoteChange::Store(AttachedStore {
        id: Uuid(id),
        copied_offset: MetadataOffset(copied_offset),
    })
}

#[test]
fn a_repeated_commit_does_not_replace_a_newer_pointer() {
    let mut cluster = cluster();
    let first = copied_to(&cluster, 10, 0);
    assert!(commit(&mut cluster, first));
    let second = copied_to(&cluster, 20, 0);
    assert!(commit(&mut cluster, second));

    assert!(!commit(&mut cluster, first));
    assert_eq!(cluster.image().remote.log(partition(&cluster)).end, Offset(20));
}

#[test]
fn a_commit_from_another_leader_epoch_is_rejected() {
    let mut cluster = cluster();
    let change = copied_to(&cluster, 10, 1);
    assert!(!commit(&mut cluster, change));
}

#[test]
fn the_store_keeps_its_id_and_its_metadata_copy_only_gets_newer() {
    let mut cluster = cluster();
    let changes = [
        store(7, 0),
        store(8, 3),
        store(7, 3),
        store(7, 2),
        store(7, 1_000_000),
    ];
    assert_eq!(
        changes.map(|change| commit(&mut cluster, change)),
        [true, false, true, false, false]
    );
}

#[test]
fn snapshots_and_deltas_keep_the_pointers_and_the_store() {
    let mut cluster = cluster();
    let (mut before, change) = (cluster.image().clone(), copied_to(&cluster, 10, 0));
    assert!(commit(&mut cluster, change) && commit(&mut cluster, store(7, 0)));

    let after = cluster.image();
    assert_eq!(
        &Image::from_snapshot(after.snapshot_header(), snapshot_records(after)).unwrap(),
        after
    );
    Delta::between(&before, after).apply(&mut before);
    assert_eq!(&before, after);
}

#[test]
fn turning_tiering_off_needs_consent_and_rejects_the_commits_in_flight() {
    let mut cluster = cluster();
    let in_flight = copied_to(&cluster, 10, 0);
    assert!(
        configure(&mut cluster, &[])
            .unwrap()
            .contains("remote.log.delete.on.disable=true")
    );

    assert_eq!(configure(&mut cluster, &[DELETE_ON_DISABLE]), None);
    assert_eq!(configure(&mut cluster, &[TIERED]), None);
    assert!(!commit(&mut cluster, in_flight));
}

#[test]
fn a_broker_without_a_store_prevents_turning_tiering_on() {
    let mut cluster = cluster();
    assert_eq!(configure(&mut cluster, &[DELETE_ON_DISABLE]), None);
    cluster.start(&[4]);
    assert!(
        configure(&mut cluster, &[TIERED])
            .unwrap()
            .contains("disabled on broker 4")
    );
}

#[test]
fn the_level_can_be_lowered_only_without_tiered_topics() {
    let mut cluster = cluster();
    assert!(commit(&mut cluster, store(7, 0)));
    assert!(
        downgrade(&mut cluster)
            .unwrap_err()
            .to_string()
            .contains("tiered topics (1)")
    );

    assert_eq!(configure(&mut cluster, &[DELETE_ON_DISABLE]), None);
    downgrade(&mut cluster).unwrap();
    assert_eq!(cluster.image().remote, RemoteImage::default());
    assert!(
        configure(&mut cluster, &[TIERED])
            .unwrap()
            .contains("millrace.version")
    );
}
