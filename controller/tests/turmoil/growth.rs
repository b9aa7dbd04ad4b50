//! Timing-sensitive tests of a quorum that grows from one voter.

use std::sync::Arc;
use std::time::Duration;

use turmoil::Sim;

use crate::determinism;
use crate::node_host::{Topology, World, name};
use crate::simulation::{build_sim, step};

/// Returns one initial voter whose configuration never lists another node, `joining` controllers that auto-join, and
/// one observer.
fn growing<'a>(seed: u64, joining: usize) -> (Arc<World>, Sim<'a>) {
    determinism::set_seed(seed);
    let topology = Topology {
        initial_voters: 1,
        updates_bootstrap_servers: false,
        ..Topology::fixed(2 + joining)
    };
    let world = World::new(seed, topology);
    let sim = build_sim(&world, seed, 1..=4);
    (world, sim)
}

/// Returns true if the condition holds within five seconds.
fn eventually(sim: &mut Sim<'_>, world: &World, holds: impl Fn() -> bool) -> bool {
    let end = sim.elapsed() + Duration::from_secs(5);
    while !holds() && sim.elapsed() < end {
        step(sim, world).unwrap();
    }
    holds()
}

/// Regression test: the learner was promoted for being less than a hundred entries behind, and the quorum lost its
/// leader.
#[test]
fn learner_that_hangs_while_joining_does_not_stall_the_quorum() {
    let (world, mut sim) = growing(1, 1);
    let end = |node: usize| world.hosts[node].lock().status.end.unwrap_or(0);
    assert!(eventually(&mut sim, &world, || end(1) > 0));
    sim.hold(name(0), name(1));
    assert!(!eventually(&mut sim, &world, || world.is_voter(1)));
    let before = end(0);
    assert!(eventually(&mut sim, &world, || before < end(0)));
    sim.release(name(0), name(1));
    assert!(eventually(&mut sim, &world, || world.is_voter(1)));
}

#[test]
fn initial_voter_that_lost_its_disk_rejoins_instead_of_bootstrapping() {
    let (world, mut sim) = growing(2, 2);
    assert!(eventually(&mut sim, &world, || (0..3).all(|node| world.is_voter(node))));
    sim.crash(name(0));
    world.hosts[0].lock().lose_disk(0);
    sim.bounce(name(0));
    assert!(eventually(&mut sim, &world, || world.is_voter(0)));
    let cluster = |node: usize| world.hosts[node].lock().cluster_id.clone();
    assert_eq!(cluster(0), cluster(1));
}
