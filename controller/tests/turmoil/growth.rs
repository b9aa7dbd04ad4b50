//! A quorum of one that grows: what depends on the very moment.

use std::sync::Arc;
use std::time::Duration;

use turmoil::Sim;

use crate::chance;
use crate::simulation::{machines, step};
use crate::site::{Shape, World, name};

/// One founder, whose configuration never names anybody else, so many that join by themselves, and an observer.
fn growing<'a>(seed: u64, joining: usize) -> (Arc<World>, Sim<'a>) {
    chance::decide_by(seed);
    let shape = Shape {
        founders: 1,
        is_told_anew: false,
        ..Shape::fixed(2 + joining)
    };
    let world = World::new(seed, shape);
    let sim = machines(&world, seed, 1..=4);
    (world, sim)
}

/// Whether something comes to hold within five seconds.
fn comes(sim: &mut Sim<'_>, world: &World, holds: impl Fn() -> bool) -> bool {
    let end = sim.elapsed() + Duration::from_secs(5);
    while !holds() && sim.elapsed() < end {
        step(sim, world).unwrap();
    }
    holds()
}

/// It was given its vote for being less than a hundred entries behind, and nobody led any more.
#[test]
fn a_newcomer_that_hangs_as_it_is_taken_in_costs_nothing() {
    let (world, mut sim) = growing(1, 1);
    let end = |at: usize| world.sites[at].lock().shown.end.unwrap_or(0);
    assert!(comes(&mut sim, &world, || 0 < end(1)));
    sim.hold(name(0), name(1));
    assert!(!comes(&mut sim, &world, || world.votes(1)));
    let before = end(0);
    assert!(comes(&mut sim, &world, || before < end(0)));
    sim.release(name(0), name(1));
    assert!(comes(&mut sim, &world, || world.votes(1)));
}

#[test]
fn a_founder_that_has_lost_its_disk_is_called_before_it_founds_again() {
    let (world, mut sim) = growing(2, 2);
    assert!(comes(&mut sim, &world, || (0..3).all(|at| world.votes(at))));
    sim.crash(name(0));
    world.sites[0].lock().lose_disk(0);
    sim.bounce(name(0));
    assert!(comes(&mut sim, &world, || world.votes(0)));
    let cluster = |at: usize| world.sites[at].lock().cluster_id.clone();
    assert_eq!(cluster(0), cluster(1));
}
