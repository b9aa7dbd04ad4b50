//! Tests that a quorum elects and keeps a leader, and commits, while its syncs take seconds.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use turmoil::Sim;

use crate::determinism;
use crate::history::{NodeIndex, Observation};
use crate::node_host::{Topology, World, name};
use crate::simulation::{build_sim, step};

/// A write, which is two syncs, then takes 1.4 to 4.2 seconds.
const SLOWNESS: u64 = 1_400;
/// An election takes two writes in a row, and the first commits take a few more.
const ELECTION_TIME: Duration = Duration::from_secs(30);

struct Run<'a> {
    world: Arc<World>,
    sim: Sim<'a>,
}

/// The events of one period.
#[derive(Debug, PartialEq, Eq)]
struct Period {
    elections: usize,
    has_committed: bool,
    /// The commands that failed because the leader stopped being active.
    rejected: usize,
}

const STABLE: Period = Period {
    elections: 0,
    has_committed: true,
    rejected: 0,
};
const ONE_ELECTION: Period = Period {
    elections: 1,
    ..STABLE
};

impl Run<'_> {
    fn start(seed: u64, controllers: usize) -> Self {
        determinism::set_seed(seed);
        let world = World::new(seed, Topology::fixed(controllers));
        let sim = build_sim(&world, seed, 1..=4);
        Run { world, sim }
    }

    /// Returns a quorum with fast disks, and its leader.
    fn with_leader(seed: u64, controllers: usize) -> (Self, NodeIndex) {
        let mut run = Run::start(seed, controllers);
        run.observe(Duration::from_secs(2));
        let leader = run.world.leader().expect("there is a leader");
        (run, leader)
    }

    fn slow_down(&self, nodes: impl IntoIterator<Item = NodeIndex>) {
        for node in nodes {
            self.world.slowness[node].store(SLOWNESS, Ordering::Relaxed);
        }
    }

    fn kill(&mut self, node: NodeIndex) {
        self.sim.crash(name(node));
        self.world.hosts[node].lock().status = Default::default();
    }

    fn observe(&mut self, time: Duration) -> Period {
        let (first, end) = (self.world.history().observations.len(), self.sim.elapsed() + time);
        while self.sim.elapsed() < end {
            step(&mut self.sim, &self.world).unwrap();
        }
        let history = self.world.history();
        let count = |is_it: fn(&Observation) -> bool| {
            history.observations[first..]
                .iter()
                .filter(|(_, observation)| is_it(observation))
                .count()
        };
        Period {
            elections: count(|observation| matches!(observation, Observation::BecameLeader { .. })),
            has_committed: count(|observation| matches!(observation, Observation::Acknowledged { .. })) > 0,
            rejected: count(|observation| matches!(observation, Observation::Rejected { .. })),
        }
    }
}

/// Regression: heartbeat responses waited for syncs, so the leader lost its lease, and appends timed out and were resent.
#[test]
fn leader_stays_active_when_all_disks_become_slow() {
    let (mut run, _) = Run::with_leader(1, 3);
    run.slow_down(0..3);
    assert_eq!(run.observe(Duration::from_secs(10)), STABLE);
    assert_eq!(run.observe(Duration::from_secs(15)), STABLE);
}

#[test]
fn leader_with_the_only_slow_disk_stays_active() {
    let (mut run, leader) = Run::with_leader(2, 3);
    run.slow_down([leader]);
    assert_eq!(run.observe(Duration::from_secs(10)), STABLE);
}

#[test]
fn leader_becomes_inactive_when_the_disks_of_a_majority_hang() {
    let (mut run, leader) = Run::with_leader(8, 3);
    for follower in (0..3).filter(|node| *node != leader) {
        run.world.slowness[follower].store(1_000 * SLOWNESS, Ordering::Relaxed);
    }
    assert_eq!(run.observe(Duration::from_secs(10)).rejected, 0);
    assert_ne!(run.observe(Duration::from_secs(10)).rejected, 0);
}

/// Regression: a vote request timed out before the voter had synced its vote, so no election was ever won.
#[test]
fn slow_voters_replace_a_killed_leader_in_one_election() {
    for (seed, controllers) in [(3, 3), (4, 3), (5, 5)] {
        let (mut run, leader) = Run::with_leader(seed, controllers);
        run.slow_down(0..controllers);
        run.kill(leader);
        assert_eq!(run.observe(ELECTION_TIME), ONE_ELECTION, "seed {seed}");
    }
}

#[test]
fn one_fast_and_one_slow_voter_elect_a_leader() {
    for other in 1..=2 {
        let (mut run, leader) = Run::with_leader(6, 3);
        run.slow_down([(leader + other) % 3]);
        run.kill(leader);
        assert_eq!(run.observe(ELECTION_TIME), ONE_ELECTION);
    }
}

#[test]
fn cluster_bootstraps_on_slow_disks() {
    let mut run = Run::start(7, 3);
    run.slow_down(0..3);
    assert_eq!(run.observe(ELECTION_TIME + Duration::from_secs(15)), ONE_ELECTION);
}
