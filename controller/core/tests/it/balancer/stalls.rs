//! Moves and drains that make no progress, and those that only seem to.

use ids::BrokerId;
use metadata::load_report::CopyFailure;
use metadata::reassignment_keys::{FOLLOWER, drain_marker};

use super::cluster::Cluster;
use crate::restart::acquire;

const NONE: [&str; 0] = [];

/// Returns a cluster in which an operator moves the replicas on broker 2 to broker 3.
fn reassigning(mode: &str, partitions: usize) -> Cluster {
    let mut cluster = Cluster::new(mode, "------", &vec![&[1, 2][..]; partitions]);
    cluster.log_end = 1000;
    for partition in 0..partitions {
        cluster.reassign(partition as i32, Some(&[1, 3]));
    }
    cluster
}

fn throttled(rate: &str, partitions: usize) -> Cluster {
    let mut cluster = reassigning("off", partitions);
    cluster.set(FOLLOWER.rate, rate);
    cluster.set_on_topic(FOLLOWER.replicas, "*");
    cluster
}

/// Lets the new replica of partition 0 copy one record in each second, while producers write `written`.
fn copy(cluster: &mut Cluster, seconds: u32, written: i64) {
    for _ in 0..seconds {
        cluster.added_logs.entry(0).or_default().0 += 1;
        cluster.log_end += written;
        cluster.run(1);
    }
}

/// Returns a cluster that has begun to repair two partitions, of which the first cannot be copied.
fn repairing_a_corrupt_log(moves_max: &str) -> Cluster {
    let mut cluster = Cluster::new("repair", "----", &[&[1, 2, 3][..]; 2]);
    cluster.set("balancer.max.concurrent.moves", moves_max);
    cluster.added_logs.insert(0, (1, Some(CopyFailure::LeaderLog)));
    cluster.stop(3);
    cluster.run(8);
    cluster
}

#[test]
fn a_move_is_stalled_only_while_it_copies_nothing() {
    let mut cluster = reassigning("off", 1);
    copy(&mut cluster, 30, 0);
    cluster.run(10);
    assert_eq!(cluster.stalls(), NONE);
    cluster.run(10);
    cluster.assert_stall("the move of orders-0 to broker 3: broker 3 copies nothing");
    copy(&mut cluster, 2, 0);
    assert_eq!(cluster.stalls(), NONE);
}

#[test]
fn a_stall_names_the_failure_that_the_target_reports() {
    for (failure, text) in [
        (CopyFailure::LeaderLog, "`millrace broker maintenance on 1`"),
        (CopyFailure::OwnLog, "free disk space on broker 3"),
        (CopyFailure::ObjectStore, "from the object store"),
    ] {
        let mut cluster = throttled("1000", 1);
        cluster.added_logs.insert(0, (5, Some(failure)));
        cluster.run(20);
        cluster.assert_stall(text);
    }
}

#[test]
fn a_move_to_a_broker_that_is_down_is_stalled_until_it_is_cancelled_whatever_the_interval() {
    let mut cluster = reassigning("off", 1);
    cluster.set("balancer.interval.ms", "600000");
    cluster.stop(3);
    cluster.run(25);
    cluster.assert_stall(
        "broker 3 is down; start broker 3, or cancel the move with `millrace partition cancel orders-0`",
    );
    cluster.reassign(0, None);
    cluster.run(2);
    assert_eq!(cluster.stalls(), NONE);
}

#[test]
fn a_move_whose_target_is_being_rolled_is_not_stalled() {
    let mut cluster = reassigning("off", 1);
    assert_eq!(acquire(&mut cluster.fixture, 3, Some("a roll")), None);
    cluster.stop(3);
    cluster.run(40);
    assert_eq!(cluster.stalls(), NONE);
    cluster.fixture.start(&[3]);
    cluster.run(5);
    assert_eq!(cluster.stalls(), NONE);
}

#[test]
fn a_move_without_a_leader_is_not_advised_to_be_cancelled() {
    let mut cluster = reassigning("off", 1);
    cluster.stop(1);
    cluster.stop(2);
    cluster.run(20);
    cluster.assert_stall("there is no leader to copy from");
    assert!(!cluster.stalls()[0].contains("cancel"));
}

#[test]
fn a_move_that_waits_for_an_fsync_is_stalled_after_a_minute() {
    let mut cluster = reassigning("off", 1);
    cluster
        .fixture
        .brokers
        .get_mut(&BrokerId(3))
        .unwrap()
        .reports_syncs = false;
    cluster.catch_up(3);
    cluster.run(50);
    assert_eq!(cluster.stalls(), NONE);
    cluster.run(15);
    cluster.assert_stall("fsync");
}

/// Regression: the move completed, and the old replica deleted the only intact copy.
#[test]
fn a_move_keeps_the_old_replica_until_the_one_that_stays_is_repaired() {
    let mut cluster = Cluster::new("off", "--", &[&[1, 2]]);
    cluster.set_on_topic("min.insync.replicas", "2");
    let (id, state) = cluster.fixture.image().partitions().next().unwrap();
    let damaged = vec![(id, state.leader_epoch)];
    let staying = BrokerId(2);
    cluster
        .fixture
        .brokers
        .get_mut(&staying)
        .unwrap()
        .damaged_replicas = damaged;

    cluster.reassign(0, Some(&[2]));
    cluster.run(70);

    assert!(cluster.replicas(0).contains(&1));
    cluster.assert_stall("damaged");
    cluster
        .fixture
        .brokers
        .get_mut(&staying)
        .unwrap()
        .damaged_replicas
        .clear();
    cluster.run(5);
    assert_eq!(cluster.replicas(0), [2]);
}

#[test]
fn a_throttled_move_may_pause_until_its_last_fetch_is_paid_for() {
    let mut cluster = throttled("20000", 1);
    copy(&mut cluster, 1, 0);
    cluster.run(100);
    assert_eq!(cluster.stalls(), NONE);
    cluster.run(30);
    cluster.assert_stall("copies nothing");
}

#[test]
fn a_throttled_move_may_wait_for_its_turn() {
    let mut cluster = throttled("50000000", 2);
    copy(&mut cluster, 40, 0);
    cluster.reassign(0, None);
    cluster.run(10);
    assert_eq!(cluster.stalls(), NONE);
}

#[test]
fn a_move_that_producers_outrun_is_stalled_although_it_copies() {
    let mut cluster = throttled("50000000", 1);
    cluster.write_rate = 60_000_000;
    copy(&mut cluster, 20, 2);
    cluster.assert_stall("raise leader.replication.throttled.rate and follower");
    cluster.set(FOLLOWER.rate, "100000000");
    copy(&mut cluster, 2, 0);
    assert_eq!(cluster.stalls(), NONE);
}

#[test]
fn moves_between_directories_are_stalled_only_if_none_of_them_advances() {
    let mut cluster = Cluster::new("off", "-", &[&[1], &[1]]);
    for moved_bytes in 0..30 {
        cluster.moved_bytes = [(0, moved_bytes), (1, 0)].into();
        cluster.run(1);
    }
    assert_eq!(cluster.stalls(), NONE);
    cluster.run(20);
    cluster.assert_stall("the move of orders-0 to another log directory of broker 1");
}

#[test]
fn a_stalled_repair_gives_up_its_place_among_the_concurrent_moves() {
    let mut cluster = repairing_a_corrupt_log("1");
    assert_eq!(cluster.moves().len(), 1);
    cluster.run(18);
    cluster.assert_stall("the repair of orders-0 to broker 4: the log of its leader, broker 1, is corrupt");
    assert_eq!(cluster.moves().len(), 2);
}

#[test]
fn a_repair_that_only_lacks_throttle_keeps_its_place() {
    let mut cluster = Cluster::new("repair", "----", &[&[1, 2, 3][..]; 2]);
    cluster.set("balancer.max.concurrent.moves", "1");
    cluster.set("balancer.throttle.bytes.per.second", "1024");
    cluster.stop(3);
    cluster.run(700);
    cluster.assert_stall("throttle");
    assert_eq!(cluster.moves().len(), 1);
}

#[test]
fn the_balancer_cancels_a_stalled_move_that_takes_the_throttle_from_another() {
    let mut cluster = repairing_a_corrupt_log("2");
    cluster.run(20);
    assert_eq!(cluster.replicas(0), [1, 2, 3]);
    assert_eq!(cluster.moves().len(), 1);
    assert_eq!(cluster.stalls(), NONE);
}

#[test]
fn a_repair_that_a_stalled_reassignment_prevents_is_an_unmet_goal() {
    let mut cluster = reassigning("repair", 1);
    cluster.stop(3);
    cluster.stop(2);
    cluster.run(20);
    cluster.assert_waits("its move is stalled, and must end first");
    cluster.reassign(0, None);
    cluster.run(3);
    assert_eq!(cluster.moves(), [(2, 4)]);
}

#[test]
fn a_stalled_reassignment_does_not_pause_the_balancer() {
    let mut cluster = Cluster::new("full", "----", &[&[1, 2][..]; 6]);
    cluster.reassign(0, Some(&[1, 3]));
    cluster.run(10);
    cluster.assert_waits("an operator's reassignment is in progress");
    cluster.run(10);
    assert!(!cluster.moves().is_empty());
}

#[test]
fn a_drain_that_moves_nothing_is_stalled() {
    let mut cluster = Cluster::new("off", "---", &[&[1, 2]]);
    cluster.set(&drain_marker(2), "true");
    cluster.run(50);
    assert_eq!(cluster.stalls(), NONE);
    cluster.run(15);
    cluster.assert_stall("the drain of broker 2");
}
