//! Tests that high latency and slow follower disks do not cause elections.

use std::ops::RangeInclusive;
use std::sync::atomic::Ordering;
use std::time::Duration;

use crate::determinism;
use crate::history::Observation;
use crate::node_host::{Topology, World};
use crate::simulation::{build_sim, step};

/// The cluster is bootstrapped and has a leader within this time.
const WARM_UP: Duration = Duration::from_secs(5);
/// The length of the observation after the warm-up.
const OBSERVATION_TIME: Duration = Duration::from_secs(20);

/// The event counts after the warm-up.
#[derive(Debug)]
struct Counts {
    elections: usize,
    acknowledged: usize,
}

/// Runs three controllers with the given message latency and no faults. Once there is a leader, the followers' disks
/// become `slowness` times slower.
fn watch(seed: u64, latency_ms: RangeInclusive<u64>, slowness: u64) -> Counts {
    determinism::set_seed(seed);
    let world = World::new(seed, Topology::fixed(3));
    let mut sim = build_sim(&world, seed, latency_ms);
    while sim.elapsed() < WARM_UP {
        step(&mut sim, &world).unwrap();
    }
    let leader = world.leader().expect("there is a leader");
    for node in (0..3).filter(|node| *node != leader) {
        world.slowness[node].store(slowness, Ordering::Relaxed);
    }
    while sim.elapsed() < WARM_UP + OBSERVATION_TIME {
        step(&mut sim, &world).unwrap();
    }
    drop(sim);
    let history = world.history();
    let count = |is_it: fn(&Observation) -> bool| {
        let later = history.observations.iter().filter(|(when, _)| *when > WARM_UP);
        later.filter(|(_, observation)| is_it(observation)).count()
    };
    Counts {
        elections: count(|observation| matches!(observation, Observation::BecameLeader { .. })),
        acknowledged: count(|observation| matches!(observation, Observation::Acknowledged { .. })),
    }
}

/// Regression test: each heartbeat timed out after 50 ms and closed its stream, and the next could not open a new
/// stream within 50 ms. No heartbeat arrived, and leadership was lost every second.
#[test]
fn round_trip_of_80_ms_causes_no_election() {
    for seed in 1..=3 {
        let seen = watch(seed, 36..=40, 1);
        assert_eq!(seen.elections, 0, "seed {seed}: {seen:?}");
        assert!(seen.acknowledged > 100, "seed {seed}: {seen:?}");
    }
}

/// A heartbeat must not queue behind entries that are being written.
#[test]
fn followers_with_one_second_writes_cause_no_election() {
    for seed in 1..=3 {
        let seen = watch(seed, 1..=4, 500);
        assert_eq!(seen.elections, 0, "seed {seed}: {seen:?}");
    }
}
