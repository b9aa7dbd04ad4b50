//! Runs one seed: starts a quorum, injects faults, heals them, and checks the invariants.

use std::fmt;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use host::{Entropy, SeededEntropy};
use turmoil::{Builder, Sim};

use crate::faults::FaultInjector;
use crate::history::{History, Observation};
use crate::invariants::{Replayed, violations};
use crate::node_host::{Topology, World, name};
use crate::{determinism, process, streams};

/// The time allowed for recovery, which may include catching up a wiped disk.
const HEALING_TIMEOUT: Duration = Duration::from_secs(30);
/// The number of steps between log comparisons.
const LOG_CHECK_INTERVAL_STEPS: u64 = 200;

/// The result of one seed.
#[derive(Clone, Debug, Default)]
pub struct Report {
    pub seed: u64,
    /// A checksum of the whole history.
    pub digest: u32,
    pub controllers: usize,
    /// Elections won.
    pub elections: usize,
    /// Faults injected.
    pub faults: usize,
    /// Batches acknowledged to a client.
    pub acknowledged: usize,
    /// Commands rejected.
    pub rejected: usize,
    /// Batches that every replay skips.
    pub skipped: usize,
    /// Snapshots installed on followers.
    pub installs: usize,
    /// Voter changes.
    pub changes: usize,
    /// Disks that were lost.
    pub wipes: usize,
    /// Entries applied, summed over all nodes.
    pub applied: usize,
    pub simulated: Duration,
    pub violations: Vec<String>,
    /// The observations as text. The last lines are printed after a violation.
    pub trace: Vec<String>,
}

impl Report {
    /// Returns the counters to sum over seeds, as one line.
    pub fn totals(&self) -> String {
        let counts = [
            self.elections,
            self.faults,
            self.acknowledged,
            self.rejected,
            self.skipped,
            self.installs,
            self.changes,
            self.wipes,
        ];
        let words = counts.iter().map(ToString::to_string);
        words
            .chain([self.simulated.as_secs().to_string()])
            .collect::<Vec<_>>()
            .join(" ")
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "seed {}: {} controllers, {} s, {} faults, {} elections, {} acknowledged, {} refused, {} skipped, \
             {} applied, {} snapshots installed, digest {:08x}",
            self.seed,
            self.controllers,
            self.simulated.as_secs(),
            self.faults,
            self.elections,
            self.acknowledged,
            self.rejected,
            self.skipped,
            self.applied,
            self.installs,
            self.digest
        )
    }
}

/// Runs a seed on a new thread, so that no thread-local state remains from another run.
pub fn run(seed: u64, fault_duration: Duration, only: &[String]) -> Report {
    let only = only.to_vec();
    let running = std::thread::spawn(move || {
        determinism::set_seed(streams::seed_for(seed, streams::MACHINE, 0));
        simulate(seed, fault_duration, &only)
    });
    running.join().unwrap_or_else(|_| Report {
        seed,
        violations: vec!["the simulation itself panicked".into()],
        ..Report::default()
    })
}

/// Rotates between static voters, a quorum that grows and loses disks, and one that may shrink to any single
/// controller.
fn topology(seed: u64, rng: &SeededEntropy) -> Topology {
    let one_of = |counts: [usize; 4]| counts[usize::try_from(rng.below(4)).expect("few")];
    match seed % 3 {
        0 => Topology::fixed(one_of([5, 3, 3, 3])),
        turn => Topology {
            initial_voters: one_of([1, 1, 3, 5]),
            permanent_voters: if turn == 1 { 3 } else { 0 },
            ..Topology::fixed(5)
        },
    }
}

fn simulate(seed: u64, fault_duration: Duration, only: &[String]) -> Report {
    let network = SeededEntropy::new(streams::seed_for(seed, streams::NETWORK, 0));
    let world = World::new(seed, topology(seed, &network));
    let (rng_seed, latency_max_ms) = (network.next_u64(), 2 + network.below(20));
    let mut sim = build_sim(&world, rng_seed, 1..=latency_max_ms);
    let mut faults = FaultInjector::new(&world, only);
    let died = run_with_faults(&mut sim, &world, &mut faults, fault_duration);
    let died = died.and_then(|()| {
        faults.heal(&mut sim);
        heal(&mut sim, &world, &faults)
    });
    if let Err(reason) = died {
        world.record(Observation::Crashed {
            node: usize::MAX,
            reason,
        });
    }
    world.observe_logs();
    let simulated = sim.elapsed();
    drop(sim);
    build_report(&world, simulated)
}

/// Builds a simulation of the world's controllers with the given message latency.
pub fn build_sim<'a>(world: &Arc<World>, rng_seed: u64, latency_ms: RangeInclusive<u64>) -> Sim<'a> {
    let mut sim = Builder::new()
        .rng_seed(rng_seed)
        .simulation_duration(Duration::from_secs(3_600))
        .tick_duration(Duration::from_millis(1))
        .min_message_latency(Duration::from_millis(*latency_ms.start()))
        .max_message_latency(Duration::from_millis(*latency_ms.end()))
        .tcp_capacity(65_536)
        .enable_random_order()
        .build();
    for node in 0..world.hosts.len() {
        let world = world.clone();
        sim.host(name(node), move || process::run(world.clone(), node));
    }
    sim
}

/// Advances the simulation by one millisecond.
///
/// # Errors
/// The failure of a host.
pub fn step(sim: &mut Sim<'_>, world: &World) -> Result<(), String> {
    world.set_time(sim.elapsed());
    sim.step().map_err(|error| error.to_string())?;
    world.observe_votes();
    Ok(())
}

fn run_with_faults(
    sim: &mut Sim<'_>,
    world: &World,
    faults: &mut FaultInjector<'_>,
    end: Duration,
) -> Result<(), String> {
    let mut steps: u64 = 0;
    while sim.elapsed() < end {
        step(sim, world)?;
        faults.step(sim);
        steps += 1;
        if steps.is_multiple_of(LOG_CHECK_INTERVAL_STEPS) {
            world.observe_logs();
        }
    }
    Ok(())
}

/// Waits until every controller is a voter at the same offset, and a new batch has been committed.
fn heal(sim: &mut Sim<'_>, world: &Arc<World>, faults: &FaultInjector<'_>) -> Result<(), String> {
    let end = sim.elapsed() + HEALING_TIMEOUT;
    let started: Vec<Option<i64>> = ends(world);
    loop {
        step(sim, world)?;
        if sim.elapsed().subsec_millis() == 0 {
            faults.add_excluded_voters();
        }
        let ends = ends(world);
        let voters = voters(world);
        let newest = started.iter().max().copied().flatten();
        let is_new = ends.iter().all(|end| newest < *end && *end == ends[0]);
        if (is_new && voters == ends.len()) || end <= sim.elapsed() {
            world.record(Observation::Healed { ends, voters });
            return Ok(());
        }
    }
}

fn ends(world: &World) -> Vec<Option<i64>> {
    world.hosts.iter().map(|host| host.lock().status.end).collect()
}

/// Returns the number of current disks that the leader counts as voters.
fn voters(world: &World) -> usize {
    let Some(leader) = world.leader() else {
        return 0;
    };
    let voters = world.hosts[leader].lock().status.voters.clone();
    let present = world
        .hosts
        .iter()
        .filter(|host| voters.contains(&host.lock().directory));
    present.count()
}

fn build_report(world: &World, simulated: Duration) -> Report {
    let history = world.history();
    let broken = violations(&history);
    let skipped = Replayed::from_history(&history).map_or(0, |replayed| replayed.skipped);
    Report {
        seed: world.seed,
        digest: history.digest(),
        controllers: world.hosts.len(),
        elections: history.count(|observation| matches!(observation, Observation::BecameLeader { .. })),
        faults: history.count(
            |observation| matches!(observation, Observation::Fault(what) if !what.starts_with("over")),
        ),
        acknowledged: history.count(|observation| matches!(observation, Observation::Acknowledged { .. })),
        rejected: history.count(|observation| matches!(observation, Observation::Rejected { .. })),
        applied: history.count(|observation| matches!(observation, Observation::Applied { .. })),
        installs: world.installs.load(Ordering::Relaxed),
        changes: history.count(|observation| matches!(observation, Observation::VotersChanged { .. })),
        wipes: world.hosts.iter().map(|host| host.lock().lost.len()).sum(),
        skipped,
        simulated,
        trace: trace(&history),
        violations: broken,
    }
}

/// Formats the history as lines, without the log observations.
fn trace(history: &History) -> Vec<String> {
    let events = history
        .observations
        .iter()
        .filter(|(_, observation)| !matches!(observation, Observation::LogObserved { .. }));
    events
        .map(|(when, observation)| format!("{:>9.3} s  {observation:?}", when.as_secs_f64()))
        .collect()
}
