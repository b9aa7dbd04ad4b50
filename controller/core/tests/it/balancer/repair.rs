//! The repair of a lost broker, and what holds it back.

use std::time::Duration;

use controller_core::command::Command;
use ids::{BrokerId, Moment};
use metadata::image::Image;
use metadata::reassignment_keys::drain_marker;
use metadata::snapshot::snapshot_records;

use super::cluster::Cluster;

fn without_broker_1(mode: &str) -> Cluster {
    let mut cluster = Cluster::new(mode, "------", &[&[1, 2, 3]]);
    cluster.run(1);
    cluster.stop(1);
    cluster
}

fn repairing() -> Cluster {
    let mut cluster = without_broker_1("repair");
    cluster.run(7);
    assert_eq!(cluster.moves(), [(1, 4)]);
    cluster
}

#[test]
fn a_lost_replica_is_replaced_after_the_delay_and_removed_once_the_new_one_is_in_sync() {
    let mut cluster = without_broker_1("repair");
    cluster.run(4);
    cluster.assert_waits("counts as lost in about");
    cluster.run(3);
    assert_eq!(cluster.replicas(0), [4, 2, 3, 1]);
    assert_eq!(cluster.status().bytes_left, 100);
    let image = cluster.fixture.image();
    assert_eq!(
        Image::from_snapshot(image.snapshot_header(), snapshot_records(image)).unwrap(),
        *image
    );

    cluster.catch_up(4);
    cluster.run(20);
    assert_eq!((cluster.replicas(0), cluster.moves()), (vec![4, 2, 3], vec![]));
}

#[test]
fn the_mode_decides_at_run_time_whether_a_repair_is_planned_and_started() {
    let mut cluster = without_broker_1("off");
    cluster.run(7);
    assert_eq!(cluster.status().planned_moves, 0);
    cluster.set("balancer.mode", "advise");
    cluster.run(1);
    assert_eq!((cluster.status().planned_moves, cluster.moves()), (1, vec![]));
    cluster.set("balancer.mode", " Repair ");
    cluster.run(1);
    assert_eq!(cluster.moves(), [(1, 4)]);
}

#[test]
fn a_failover_neither_restarts_the_delay_nor_repairs_twice() {
    let mut cluster = without_broker_1("repair");
    for expected in [vec![], vec![(1, 4)], vec![(1, 4)]] {
        cluster.run(4);
        assert_eq!(cluster.moves(), expected);
        cluster.fixture.lose_leadership();
        cluster.fixture.become_leader();
    }
}

#[test]
fn a_repair_needs_no_load_report() {
    let mut cluster = Cluster::new("repair", "----", &[&[1, 2, 3]]);
    cluster.sends_reports = false;
    cluster.stop(1);
    cluster.run(8);
    assert_eq!(cluster.moves(), [(1, 4)]);
}

#[test]
fn a_broker_that_returns_further_along_keeps_its_replica_and_its_position() {
    let mut cluster = repairing();
    cluster.fixture.start(&[1]);
    cluster.run(2);
    assert_eq!((cluster.replicas(0), cluster.moves()), (vec![1, 2, 3], vec![]));
}

#[test]
fn a_target_that_has_become_the_only_in_sync_replica_is_kept() {
    let mut cluster = repairing();
    let report_syncs = |cluster: &mut Cluster, is_on| {
        let target = cluster.fixture.brokers.get_mut(&ids::BrokerId(4));
        target.unwrap().reports_syncs = is_on;
    };
    report_syncs(&mut cluster, false);
    cluster.set("unclean.leader.election.enable", "true");
    cluster.stop(2);
    cluster.stop(3);
    cluster.run(12);
    assert_eq!((cluster.led_by(4), cluster.moves()), (1, vec![(1, 4)]));

    cluster.fixture.start(&[1]);
    cluster.run(2);
    assert_eq!(cluster.led_by(4), 1);
    report_syncs(&mut cluster, true);
    cluster.catch_up(1);
    assert_eq!(cluster.replicas(0), [4, 2, 3]);
}

#[test]
fn a_target_that_stays_down_is_replaced() {
    let mut cluster = repairing();
    cluster.stop(4);
    cluster.run(3);
    assert_eq!(cluster.moves(), [(1, 4)]);
    cluster.run(6);
    assert_eq!(cluster.moves(), [(1, 5)]);
}

#[test]
fn a_move_that_an_operator_cancels_waits_for_ten_intervals() {
    let mut cluster = repairing();
    cluster.reassign(0, None);
    cluster.run(9);
    cluster.assert_waits("its last move was cancelled");
    cluster.run(3);
    assert_eq!(cluster.moves(), [(1, 4)]);
}

#[test]
fn a_move_that_an_operator_takes_over_is_no_longer_cancelled() {
    let mut cluster = repairing();
    cluster.reassign(0, Some(&[4, 2, 3]));
    cluster.fixture.start(&[1]);
    cluster.run(3);
    cluster.assert_waits("an operator's reassignment");
    assert_eq!(cluster.replicas(0), [4, 2, 3, 1]);
}

#[test]
fn a_plan_is_not_applied_over_a_change_that_came_while_it_was_made() {
    let changes: [fn(&mut Cluster); 3] = [
        |cluster| cluster.reassign(0, Some(&[1, 2, 6])),
        |cluster| cluster.set("balancer.mode", "off"),
        |cluster| cluster.set(&drain_marker(1), "true"),
    ];
    for change in changes {
        let mut cluster = without_broker_1("advise");
        cluster.run(7);
        cluster.set("balancer.mode", "repair");
        cluster.begin_round();
        change(&mut cluster);
        cluster.run(3);
        assert_eq!(cluster.moves(), []);
    }
}

#[test]
fn a_broker_in_maintenance_is_not_replaced() {
    let mut cluster = without_broker_1("repair");
    cluster
        .fixture
        .call(Command::SetMaintenance {
            broker: BrokerId(1),
            is_on: true,
        })
        .unwrap();
    cluster.run(10);
    cluster.assert_waits("maintenance mode");
}

#[test]
fn nothing_moves_while_too_many_brokers_are_missing() {
    let mut cluster = Cluster::new("full", "-----", &[&[1, 2, 3]]);
    cluster.stop(1);
    cluster.stop(2);
    cluster.run(10);
    cluster.assert_waits("2 of 5 brokers are down");
    cluster.set("balancer.max.missing.brokers.percent", "40");
    cluster.run(3);
    cluster.assert_waits("counts as lost in about");
    cluster.run(4);
    assert_eq!(cluster.moves(), [(1, 4)]);
}

#[test]
fn nothing_moves_while_a_whole_rack_is_missing() {
    let mut cluster = Cluster::new("full", "aabbccdd", &[&[1, 3, 5], &[2, 4, 6]]);
    cluster.stop(1);
    cluster.stop(2);
    cluster.run(10);
    cluster.assert_waits("all brokers of rack");
}

#[test]
fn moves_start_only_within_their_limit_and_as_fast_as_the_throttle_lets_them_finish() {
    let mut cluster = Cluster::new("repair", "----", &[&[2, 1, 3][..]; 5]);
    cluster.write_rate = 1000;
    cluster.set("balancer.max.concurrent.moves", "3");
    cluster.set("balancer.throttle.bytes.per.second", "1000");
    cluster.stop(1);
    cluster.run(8);
    cluster.assert_waits("written faster than the throttle");
    for (throttle, expected, wait) in [
        (1001, 1, "throttle"),
        (4000, 2, "throttle"),
        (1_000_000, 3, "max.concurrent.moves"),
    ] {
        cluster.set("balancer.throttle.bytes.per.second", &throttle.to_string());
        cluster.run(2);
        let throttles = cluster
            .fixture
            .image()
            .balancer_moves
            .values()
            .map(|running| running.throttle);
        assert_eq!(Vec::from_iter(throttles), vec![throttle; expected]);
        assert!(
            cluster
                .status()
                .waits
                .iter()
                .any(|reason| reason.describe(Moment::START).contains(wait))
        );
    }
}

#[test]
fn partitions_that_are_added_during_a_repair_get_the_intended_replication_factor() {
    let mut cluster = repairing();
    cluster.grow(2);
    assert_eq!(cluster.replicas(1).len(), 3);
}

#[test]
fn the_countdown_runs_between_plans_and_its_end_brings_the_next_plan_forward() {
    let mut cluster = Cluster::new("repair", "----", &[&[1, 2, 3]]);
    cluster.set("balancer.interval.ms", "600000");
    cluster.set("balancer.repair.delay.ms", "30000");
    cluster.stop(1);
    cluster.run(25);
    let wait = &cluster.status().waits[0];
    let much_later = Moment::START.after(Duration::from_secs(1_000_000));
    assert!(!wait.describe(Moment::START).contains("about 0 s"));
    assert!(wait.describe(much_later).contains("lost in about 0 s"));

    cluster.run(10);
    assert_eq!(cluster.moves(), [(1, 4)]);
}
