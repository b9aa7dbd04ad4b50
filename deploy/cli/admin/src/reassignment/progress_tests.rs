//! Tests of how a command finds stalled moves, and goes on with the others.

use std::time::Duration;

use cli_client::connection_config::ConnectionConfig;
use ids::Moment;

use super::cluster_state::{ClusterState, PartitionKey};
use super::executor::next_batch;
use super::plan::TargetAssignments;
use super::progress::Progress;
use super::tests::cluster;

const SIZE: u64 = 1 << 30;

/// A command with `--at-once 1` that is copying `t-0` to broker 3, and then wants to copy `t-1` to 3 and `t-2` to 4.
struct Command {
    state: ClusterState,
    progress: Progress,
    running: TargetAssignments,
    pending: TargetAssignments,
    throttle: u64,
}

fn name(index: i32) -> PartitionKey {
    ("t".to_owned(), index)
}

impl Command {
    fn new() -> Self {
        let mut state = cluster(5, [SIZE; 3]);
        for broker in state.brokers.values_mut() {
            broker.conn_config = Some(ConnectionConfig::plaintext(Vec::new()));
        }
        let moving = state.partitions.get_mut(&name(0)).unwrap();
        moving.target = vec![0, 1, 3];
        moving.adding_replicas = vec![3];
        moving.removing_replicas = vec![2];
        Self {
            state,
            progress: Progress::default(),
            running: [(name(0), vec![0, 1, 3])].into(),
            pending: [(name(1), vec![0, 1, 3]), (name(2), vec![0, 1, 4])].into(),
            throttle: 50_000_000,
        }
    }

    /// Runs a round at this second, and returns the partitions that it would start.
    fn round(&mut self, second: u64) -> Vec<i32> {
        let now = Moment::from_start(Duration::from_secs(second));
        self.progress
            .observe(&self.state, (&self.running, &self.pending), self.throttle, now);
        let batch = next_batch(&self.state, &self.running, &self.pending, &self.progress, 1);
        batch.keys().map(|name| name.1).collect()
    }

    fn set_sizes(&mut self, at_leader: u64, at_target: u64) {
        let sizes = &mut self.state.partitions.get_mut(&name(0)).unwrap().sizes;
        sizes.extend([(0, at_leader), (3, at_target)]);
    }

    fn cause(&self, index: i32) -> &str {
        self.progress
            .stalls
            .get(&name(index))
            .map_or("", |stall| &stall.view.cause)
    }
}

#[test]
fn moves_to_a_broker_that_is_down_are_stalled_and_the_others_start() {
    let mut command = Command::new();
    command.state.brokers.get_mut(&3).unwrap().conn_config = None;

    assert!(command.round(0).is_empty());
    assert_eq!(command.round(10), [2]);
    assert_eq!(
        [0, 1].map(|index| command.cause(index)),
        ["broker 3 is fenced or not responding"; 2]
    );
}

#[test]
fn a_move_without_a_leader_is_stalled_until_it_has_one() {
    let mut command = Command::new();
    command.state.partitions.get_mut(&name(0)).unwrap().leader = None;
    command.round(0);
    assert_eq!(command.round(10), [1]);
    assert!(command.cause(0).contains("no leader"));

    command.state.partitions.get_mut(&name(0)).unwrap().leader = Some(0);
    assert!(command.round(60).is_empty());
    assert_eq!(command.cause(0), "");
}

#[test]
fn a_move_is_stalled_once_it_stops_copying() {
    let mut command = Command::new();
    command.round(0);
    command.set_sizes(SIZE, 1);
    assert!(command.round(100).is_empty());

    assert_eq!(command.round(130), [1]);
    assert!(command.cause(0).contains("no bytes"));
}

#[test]
fn a_move_that_waits_for_a_low_throttle_is_not_stalled() {
    let mut command = Command::new();
    command.throttle = 10_000;
    command.round(0);

    assert!(command.round(200).is_empty());
    assert_eq!(command.cause(0), "");
}

#[test]
fn a_move_that_never_catches_up_is_stalled_until_it_does() {
    let mut command = Command::new();
    command.round(0);
    command.set_sizes(SIZE + 200, 100);
    assert_eq!(command.round(30), [1]);
    assert!(command.cause(0).contains("written at least as fast"));

    command.set_sizes(SIZE + 200, 150);
    assert!(command.round(31).is_empty());
}

#[test]
fn a_rejected_move_goes_last() {
    let mut command = Command::new();
    command.running.clear();
    command.progress.rejections.insert(name(1), "no".to_owned());

    assert_eq!(command.round(0), [2]);
}
