//! The leaders of diskless partitions, and the life of a write-ahead log.

use std::time::Duration;

use controller_core::command::{Command, RegisterBroker, Reply};
use ids::{BrokerId, MetadataOffset, Offset, PartitionId};
use metadata::delta::Delta;
use metadata::image::Image;
use metadata::remote_log::{ObjectId, ObjectRef, PackPosition, PackUsage, RemoteChange, RemoteLog};
use metadata::snapshot::snapshot_records;
use metadata::wal::{LeaderRequest, StoreReport, WalId, WalRequest};

use crate::fixture::{Fixture, settings};
use crate::remote::{configure, downgrade};
use crate::restart::acquire;
use crate::rollback::{create, first_partition};

/// Returns three ephemeral brokers, of which 1 and 3 share a rack. Broker 1 leads the topic `orders`.
pub fn cluster() -> Fixture {
    let mut cluster = Fixture::new(settings(&[]));
    for (id, rack) in [(1, "a"), (2, "b"), (3, "a")] {
        join(&mut cluster, id, rack);
    }
    create(&mut cluster, "orders", &[]);
    assert_eq!(leader(&cluster), 1);
    cluster
}

pub fn join(cluster: &mut Fixture, id: i32, rack: &str) {
    let registration = RegisterBroker {
        has_object_store: true,
        is_ephemeral: true,
        rack: Some(rack.to_owned()),
        ..cluster.registration(BrokerId(id))
    };
    cluster.register(registration).unwrap();
    cluster.send_heartbeat(cluster.heartbeat(BrokerId(id))).unwrap();
}

pub fn orders(cluster: &Fixture) -> PartitionId {
    first_partition(cluster.image(), "orders")
}

pub fn leader(cluster: &Fixture) -> i32 {
    let state = cluster.image().partition(orders(cluster)).unwrap();
    assert_eq!(state.replicas, [state.leader.unwrap()]);
    state.replicas[0].0
}

/// Sends a request through its encoding, and returns true if it is accepted.
pub fn request(cluster: &mut Fixture, broker: i32, request: WalRequest) -> bool {
    commit(cluster, BrokerId(broker), vec![RemoteChange::Wal(request)])
}

fn commit(cluster: &mut Fixture, broker: BrokerId, changes: Vec<RemoteChange>) -> bool {
    for change in &changes {
        assert_eq!(&RemoteChange::decode(&change.encode()).unwrap(), change);
    }
    let (epoch, accepted) = (cluster.image().brokers[&broker].epoch, vec![true; changes.len()]);
    cluster
        .call(Command::CommitRemote {
            broker,
            epoch,
            changes,
        })
        .unwrap()
        == Reply::RemoteCommitted(accepted)
}

/// Returns a commit of a pointer whose only pack was written at this offset.
fn packed_at(cluster: &Fixture, offset: i64) -> RemoteChange {
    let (partition, oldest) = (orders(cluster), MetadataOffset(offset));
    let id = ObjectId {
        written_at: oldest,
        random: 1,
    };
    let manifest = PackPosition {
        pack: id,
        position: 2,
    };
    RemoteChange::Log {
        partition,
        leader_epoch: cluster.image().partition(partition).unwrap().leader_epoch,
        log: RemoteLog {
            end: Offset(1),
            manifest: Some(ObjectRef { id, size_bytes: 3 }),
            packs: Some(PackUsage { manifest, oldest }),
            ..cluster.image().remote.log(partition)
        },
    }
}

pub fn as_leader(cluster: &Fixture, request: LeaderRequest) -> WalRequest {
    WalRequest::Leader(
        orders(cluster),
        cluster.image().partition(orders(cluster)).unwrap().leader_epoch,
        request,
    )
}

pub fn open(cluster: &mut Fixture, broker: i32) -> WalId {
    assert!(request(cluster, broker, WalRequest::Open { writer: 7 }));
    cluster.image().wal.open_log(BrokerId(broker)).unwrap().0
}

pub fn report(cluster: &mut Fixture, broker: i32, is_working: bool) {
    let checked_at = cluster.image().next_offset;
    assert!(request(
        cluster,
        broker,
        WalRequest::Report(StoreReport {
            is_working,
            checked_at
        })
    ));
    cluster.advance(Duration::from_millis(200));
}

#[test]
fn a_leader_gets_no_restart_lease_until_another_broker_can_use_the_store() {
    let mut cluster = cluster();
    for broker in [2, 3, 1] {
        report(&mut cluster, broker, false);
    }
    assert_eq!(
        acquire(&mut cluster, 1, Some("ann")).as_deref(),
        Some("no other broker can use the object store to take over orders-0")
    );
    assert_eq!(acquire(&mut cluster, 3, Some("ann")), None);

    report(&mut cluster, 2, true);

    assert_eq!(acquire(&mut cluster, 1, Some("ann")), None);
}

#[test]
fn fencing_closes_the_wal_and_elects_a_broker_in_the_same_rack_at_once() {
    let mut cluster = cluster();
    let wal = open(&mut cluster, 1);
    assert_eq!(open(&mut cluster, 1), wal);
    let (broker, mut before) = (BrokerId(1), cluster.image().clone());

    cluster
        .call(Command::SessionExpired {
            broker,
            epoch: before.brokers[&broker].epoch,
        })
        .unwrap();

    let after = cluster.image();
    assert_eq!(leader(&cluster), 3);
    assert!(after.wal.logs[&wal].pending.contains(&orders(&cluster)));
    assert_eq!(
        &Image::from_snapshot(after.snapshot_header(), snapshot_records(after)).unwrap(),
        after
    );
    Delta::between(&before, after).apply(&mut before);
    assert_eq!(&before, after);
}

#[test]
fn a_closed_wal_stays_whole_until_the_new_leader_releases_it() {
    let mut cluster = cluster();
    let wal = open(&mut cluster, 1);
    assert!(request(&mut cluster, 1, WalRequest::Trim { wal, first_live: 4 }));
    let (before_closing, resign) = (
        cluster.image().next_offset,
        as_leader(&cluster, LeaderRequest::Resign),
    );
    assert!(request(&mut cluster, 1, resign));

    assert!(!request(&mut cluster, 1, resign));
    assert!(!request(&mut cluster, 1, WalRequest::Trim { wal, first_live: 9 }));
    let [early, current] = [before_closing, cluster.image().next_offset]
        .map(|offset| as_leader(&cluster, LeaderRequest::Release(offset)));
    assert!(!request(&mut cluster, 1, current));
    assert!(request(&mut cluster, 3, early));
    assert_eq!(cluster.image().wal.logs[&wal].first_live, 4);

    assert!(request(&mut cluster, 3, current));
    assert!(cluster.image().wal.logs.is_empty());
}

#[test]
fn a_partition_leaves_a_failing_store_only_for_one_that_has_worked_since() {
    let mut cluster = cluster();
    report(&mut cluster, 2, true);
    report(&mut cluster, 1, false);
    assert_eq!(leader(&cluster), 1);
    report(&mut cluster, 2, true);
    assert_eq!(leader(&cluster), 2);
}

#[test]
fn a_new_broker_gets_its_share_once_its_store_works() {
    let mut cluster = cluster();
    (1..12).for_each(|index| create(&mut cluster, &format!("topic-{index}"), &[]));
    let counts =
        |cluster: &Fixture| [1, 2, 3, 4].map(|id| cluster.image().lookup().led_by(BrokerId(id)).count());
    join(&mut cluster, 4, "b");
    (1..=3).for_each(|id| report(&mut cluster, id, true));
    assert_eq!(counts(&cluster), [4, 4, 4, 0]);
    report(&mut cluster, 4, true);
    cluster.advance(Duration::from_secs(2));
    assert_eq!(counts(&cluster), [3; 4]);
}

#[test]
fn a_topic_stays_diskless() {
    let mut cluster = cluster();
    assert!(
        configure(&mut cluster, &[("diskless.enable", "false")])
            .unwrap()
            .contains("cannot be changed")
    );
    assert_eq!(configure(&mut cluster, &[("retention.ms", "1")]), None);
    assert!(cluster.image().is_diskless(orders(&cluster).topic));
    assert!(
        downgrade(&mut cluster)
            .unwrap_err()
            .to_string()
            .contains("diskless topics")
    );
}

#[test]
fn the_pack_cutoff_never_passes_a_pointer_and_no_pointer_goes_below_it() {
    let (mut cluster, leader) = (cluster(), BrokerId(1));
    let raise = |offset| RemoteChange::Wal(WalRequest::RaisePackCutoff(MetadataOffset(offset)));

    let together = vec![raise(9), packed_at(&cluster, 5)];
    assert!(commit(&mut cluster, leader, together));
    assert!(commit(&mut cluster, leader, vec![raise(9)]));
    assert!(commit(&mut cluster, leader, vec![raise(2)]));
    assert_eq!(cluster.image().wal.pack_cutoff, MetadataOffset(5));

    let [below, above] = [4, 7].map(|offset| vec![packed_at(&cluster, offset)]);
    assert!(!commit(&mut cluster, leader, below));
    assert!(commit(&mut cluster, leader, above));
    assert!(commit(&mut cluster, leader, vec![raise(9)]));
    let image = cluster.image();
    assert_eq!(image.wal.pack_cutoff, MetadataOffset(7));
    assert_eq!(
        &Image::from_snapshot(image.snapshot_header(), snapshot_records(image)).unwrap(),
        image
    );
}
