//! Planned moves of diskless partitions.

use std::time::Duration;

use controller_core::command::{
    AlterConfigs, AlterPartitionReassignments, Command, ConfigAlteration, ConfigChange, FeatureUpdate,
    Heartbeat, Reassignment, Reply, UpdateFeatures, UpgradeType,
};
use ids::BrokerId;
use metadata::image::Image;
use metadata::reassignment_keys::drain_marker;
use metadata::record::ConfigResource;
use metadata::snapshot::snapshot_records;
use metadata::wal::{HandoverStage, LeaderRequest, WalPosition, WalRequest};

use crate::diskless::{as_leader, cluster, join, leader, open, orders, report, request};
use crate::fixture::{Fixture, settings};
use crate::rollback::create;

const MOMENT: Duration = Duration::from_millis(200);

/// Returns three brokers with working stores, and a position in the WAL of broker 1, which leads `orders`.
fn serving() -> (Fixture, WalPosition) {
    let mut cluster = cluster();
    let wal = open(&mut cluster, 1);
    (1..=3).for_each(|id| report(&mut cluster, id, true));
    (cluster, WalPosition { wal, number: 5 })
}

fn handover(cluster: &Fixture) -> Option<(i32, HandoverStage)> {
    let image = cluster.image();
    assert_eq!(
        &Image::from_snapshot(image.snapshot_header(), snapshot_records(image)).unwrap(),
        image
    );
    let handover = image.wal.handovers.get(&orders(cluster))?;
    Some((handover.to.0, handover.stage))
}

fn reassign(cluster: &mut Fixture, target: Option<i32>) -> bool {
    let partitions = vec![Reassignment {
        topic: "orders".into(),
        partition: 0,
        target: target.map(|id| vec![BrokerId(id)]),
    }];
    let command = Command::AlterPartitionReassignments(AlterPartitionReassignments {
        partitions,
        keep_replication_factor: false,
        timeout_ms: 1000,
    });
    cluster.call(command).unwrap() == Reply::Reassigned(vec![None])
}

fn send_as_leader(cluster: &mut Fixture, sent: LeaderRequest) {
    let sent = as_leader(cluster, sent);
    let broker = leader(cluster);
    assert!(request(cluster, broker, sent));
}

/// Returns true if the broker may exit.
fn shut_down(cluster: &mut Fixture, id: i32) -> bool {
    let heartbeat = Heartbeat {
        want_shutdown: true,
        ..cluster.heartbeat(BrokerId(id))
    };
    let reply = cluster.send_heartbeat(heartbeat).unwrap();
    cluster.advance(MOMENT);
    matches!(reply, Reply::Heartbeat(reply) if reply.should_shut_down)
}

fn led_counts<const N: usize>(cluster: &Fixture, brokers: [i32; N]) -> [usize; N] {
    brokers.map(|id| cluster.image().lookup().led_by(BrokerId(id)).count())
}

#[test]
fn the_leader_serves_until_the_last_stage_and_gets_its_next_wal_with_the_election() {
    let (mut cluster, position) = serving();
    let prepared = WalRequest::Prepared(orders(&cluster));
    assert!(reassign(&mut cluster, Some(2)));
    request(&mut cluster, 2, prepared);
    assert_eq!(handover(&cluster), Some((2, HandoverStage::Requested)));

    send_as_leader(&mut cluster, LeaderRequest::Flushed(position));
    request(&mut cluster, 3, prepared);
    assert_eq!(handover(&cluster), Some((2, HandoverStage::Flushed(position))));
    request(&mut cluster, 2, prepared);
    assert_eq!(
        (leader(&cluster), handover(&cluster)),
        (1, Some((2, HandoverStage::Prepared)))
    );

    send_as_leader(&mut cluster, LeaderRequest::HandOver(position));
    assert_eq!(
        (leader(&cluster), handover(&cluster)),
        (2, Some((2, HandoverStage::Done(position))))
    );
    let (next, _) = cluster.image().wal.open_log(BrokerId(1)).unwrap();
    assert!(next != position.wal && next.writer == position.wal.writer);

    let release = LeaderRequest::Release(cluster.image().next_offset);
    send_as_leader(&mut cluster, release);
    assert_eq!(handover(&cluster), None);
}

#[test]
fn a_leader_that_has_stopped_writing_gets_a_successor_although_the_move_was_cancelled() {
    let (mut cluster, position) = serving();
    assert!(!reassign(&mut cluster, None));
    assert!(reassign(&mut cluster, Some(2)));
    assert!(reassign(&mut cluster, None));
    assert_eq!(handover(&cluster), None);

    send_as_leader(&mut cluster, LeaderRequest::HandOver(position));

    assert_eq!(leader(&cluster), 3);
}

#[test]
fn only_the_first_successor_may_skip_the_seal() {
    let (mut cluster, position) = serving();
    send_as_leader(&mut cluster, LeaderRequest::HandOver(position));
    send_as_leader(&mut cluster, LeaderRequest::Resign);
    assert_eq!(handover(&cluster), None);
}

#[test]
fn a_controlled_shutdown_waits_for_the_handover_but_at_most_ten_seconds() {
    let (mut cluster, _) = serving();
    assert!(!shut_down(&mut cluster, 1));
    assert_eq!(
        (leader(&cluster), handover(&cluster)),
        (1, Some((3, HandoverStage::Requested)))
    );
    assert!(!shut_down(&mut cluster, 1));

    cluster.advance(Duration::from_secs(10));

    assert_eq!((leader(&cluster), handover(&cluster)), (3, None));
}

#[test]
fn a_reassignment_waits_for_the_handover_but_at_most_eighteen_seconds() {
    let (mut cluster, _) = serving();
    assert!(reassign(&mut cluster, Some(2)));

    cluster.advance(Duration::from_secs(17));

    assert_eq!(
        (leader(&cluster), handover(&cluster)),
        (1, Some((2, HandoverStage::Requested)))
    );

    cluster.advance(Duration::from_secs(2));

    assert_eq!((leader(&cluster), handover(&cluster)), (2, None));
}

#[test]
fn a_controlled_shutdown_gives_a_running_handover_ten_more_seconds() {
    let (mut cluster, _) = serving();
    assert!(reassign(&mut cluster, Some(2)));
    cluster.advance(Duration::from_secs(5));
    assert!(!shut_down(&mut cluster, 1));

    cluster.advance(Duration::from_secs(9));

    assert_eq!(leader(&cluster), 1);

    cluster.advance(Duration::from_secs(2));

    assert_eq!((leader(&cluster), handover(&cluster)), (2, None));
}

#[test]
fn writes_wait_at_most_ten_seconds_for_a_prepared_handover() {
    let (mut cluster, position) = serving();
    let prepared = WalRequest::Prepared(orders(&cluster));
    assert!(reassign(&mut cluster, Some(2)));
    send_as_leader(&mut cluster, LeaderRequest::Flushed(position));
    request(&mut cluster, 2, prepared);

    cluster.advance(Duration::from_secs(11));

    assert_eq!((leader(&cluster), handover(&cluster)), (2, None));
}

#[test]
fn a_handover_follows_the_brokers_that_stay_until_none_is_left() {
    let (mut cluster, _) = serving();
    shut_down(&mut cluster, 1);
    shut_down(&mut cluster, 3);
    assert_eq!(handover(&cluster), Some((2, HandoverStage::Requested)));

    shut_down(&mut cluster, 2);

    assert_eq!(cluster.image().partition(orders(&cluster)).unwrap().leader, None);
}

#[test]
fn a_move_that_only_evens_out_the_load_is_cancelled_if_its_target_is_not_ready_and_tried_again_later() {
    let (mut cluster, _) = serving();
    (1..6).for_each(|index| create(&mut cluster, &format!("topic-{index}"), &[]));
    for id in [2, 3] {
        open(&mut cluster, id);
    }
    join(&mut cluster, 4, "b");
    report(&mut cluster, 4, true);
    cluster.advance(Duration::from_secs(2));
    assert_eq!(cluster.image().wal.handovers.len(), 1);

    cluster.advance(Duration::from_secs(19));

    assert!(cluster.image().wal.handovers.is_empty());
    assert_eq!(led_counts(&cluster, [1, 2, 3, 4]), [2, 2, 2, 0]);

    cluster.advance(Duration::from_secs(31));

    let handovers = cluster.image().wal.handovers.values();
    assert_eq!(
        Vec::from_iter(handovers.map(|handover| handover.to)),
        [BrokerId(4)]
    );

    // A broker that never gets ready must not make the others flush for ever.
    cluster.advance(Duration::from_mins(6));
    for _ in 0..20 {
        cluster.advance(Duration::from_secs(5));
        assert!(cluster.image().wal.handovers.is_empty());
    }
}

#[test]
fn brokers_that_join_within_the_delay_get_their_shares_in_one_step() {
    let mut cluster = cluster();
    (1..12).for_each(|index| create(&mut cluster, &format!("topic-{index}"), &[]));
    for id in 4..=6 {
        join(&mut cluster, id, "b");
        report(&mut cluster, id, true);
        cluster.advance(Duration::from_secs(1));
        assert_eq!(led_counts(&cluster, [1, 2, 3]), [4; 3]);
    }

    cluster.advance(Duration::from_secs(1));

    assert_eq!(led_counts(&cluster, [1, 2, 3, 4, 5, 6]), [2; 6]);
    assert!(
        cluster
            .image()
            .partitions()
            .all(|(_, state)| state.leader_epoch.0 <= 1)
    );
}

#[test]
fn a_broker_that_a_drain_has_marked_keeps_its_partitions_and_gets_no_others() {
    let (mut cluster, _) = serving();
    let markers = [1, 3].map(|id| (drain_marker(id), "true".to_owned()));
    let resources = vec![ConfigAlteration {
        resource: ConfigResource::ClusterDefault,
        change: ConfigChange::Replace(
            markers
                .into_iter()
                .chain([("min.insync.replicas".into(), "1".into())])
                .collect(),
        ),
    }];
    let altered = cluster.call(Command::AlterConfigs(AlterConfigs {
        controllers: [].into(),
        resources,
        validate_only: false,
    }));
    assert_eq!(altered.unwrap(), Reply::ConfigsAltered(vec![None]));
    cluster.advance(MOMENT);
    assert_eq!(handover(&cluster), None);

    shut_down(&mut cluster, 1);

    assert_eq!(handover(&cluster), Some((2, HandoverStage::Requested)));
}

#[test]
fn a_downgrade_ends_the_handovers_and_moves_are_then_elections() {
    let (mut cluster, _) = serving();
    assert!(reassign(&mut cluster, Some(2)));
    let updates = vec![FeatureUpdate {
        name: "millrace.version".into(),
        level: 10,
        kind: Some(UpgradeType::SafeDowngrade),
    }];
    let downgrade = Command::UpdateFeatures(UpdateFeatures {
        unresponsive: [].into(),
        updates,
        validate_only: false,
        controllers: [].into(),
    });
    cluster.call(downgrade).unwrap();
    assert_eq!(handover(&cluster), None);

    assert!(reassign(&mut cluster, Some(2)));

    assert_eq!((leader(&cluster), handover(&cluster)), (2, None));
}

#[test]
fn a_reassignment_to_a_broker_in_maintenance_mode_is_rejected() {
    let (mut cluster, _) = serving();
    let command = Command::SetMaintenance {
        broker: BrokerId(2),
        is_on: true,
    };
    cluster.call(command).unwrap();

    assert!(!reassign(&mut cluster, Some(2)));
    assert!(reassign(&mut cluster, Some(3)));
}

#[test]
fn a_failover_keeps_the_leaders_where_the_balancer_has_put_them() {
    let mut cluster = cluster();
    (1..6).for_each(|index| create(&mut cluster, &format!("topic-{index}"), &[]));
    (1..=3).for_each(|id| report(&mut cluster, id, true));
    assert!(reassign(&mut cluster, Some(2)));
    let mut successor = Fixture::follower(settings(&[("balancer.mode", "full")]), cluster.image().clone());
    successor.brokers = cluster.brokers;

    successor.become_leader();
    successor.advance(Duration::from_secs(5));

    assert_eq!(led_counts(&successor, [1, 2, 3]), [1, 3, 2]);
}
