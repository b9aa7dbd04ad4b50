//! Injects faults into the quorum. The seed chooses them one after another, and each has an end time.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::time::Duration;

use controller_core::voters::requests::VoterChange;
use host::{Entropy, SeededEntropy};
use turmoil::Sim;

use crate::history::{NodeIndex, Observation};
use crate::node_host::{NodeCommand, World, name};
use crate::streams;

/// The fault kinds, by their names in `TURMOIL_ONLY`.
pub const KINDS: &[&str] = &[
    "kill",
    "power",
    "blackout",
    "cut",
    "one-way",
    "stall",
    "lapse",
    "loss",
    "hand-over",
    "roll",
    "in-place",
    "snapshot",
    "wipe",
    "slow-disk",
    "old-disk",
    "move",
    "voters",
];

/// Undoes a fault.
#[derive(Clone, Debug)]
enum Undo {
    Bounce(NodeIndex),
    Repair(Vec<(NodeIndex, NodeIndex)>),
    Release(Vec<(NodeIndex, NodeIndex)>),
    Lossless,
    Fast(NodeIndex),
    NewDisk(NodeIndex),
}

/// The faults of one run.
pub struct FaultInjector<'a> {
    world: &'a World,
    rng: SeededEntropy,
    kinds: Vec<&'static str>,
    next: Duration,
    active: Vec<(Duration, Undo)>,
    down: Vec<NodeIndex>,
    /// The node that most recently lost its disk.
    wiped: Option<NodeIndex>,
    /// Nodes that do not become voters automatically.
    excluded: BTreeSet<NodeIndex>,
    next_voter_change: Duration,
}

impl<'a> FaultInjector<'a> {
    /// Creates an injector for the given fault kinds. An empty list means all kinds.
    pub fn new(world: &'a World, only: &[String]) -> FaultInjector<'a> {
        let rng = SeededEntropy::new(streams::seed_for(world.seed, streams::FAULTS, 0));
        let mut kinds: Vec<_> = KINDS
            .iter()
            .copied()
            .filter(|kind| only.is_empty() || only.iter().any(|one| one == kind))
            .collect();
        // Most seeds omit some kinds, because one fault can mask the bugs that another reveals.
        if only.is_empty() {
            kinds.retain(|_| rng.below(5) != 0);
        }
        FaultInjector {
            world,
            rng,
            kinds,
            next: Duration::from_millis(1_500),
            active: Vec::new(),
            down: Vec::new(),
            wiped: None,
            excluded: (world.topology.initial_voters..world.topology.controllers)
                .last()
                .into_iter()
                .collect(),
            next_voter_change: Duration::ZERO,
        }
    }

    /// Ends expired faults and injects those that are due.
    pub fn step(&mut self, sim: &mut Sim<'_>) {
        let now = sim.elapsed();
        let (over, open) = std::mem::take(&mut self.active)
            .into_iter()
            .partition(|(end, _)| *end <= now);
        self.active = open;
        for (_, undo) in over {
            self.undo(sim, &undo);
        }
        // Voter changes have their own schedule, so that they overlap with other faults.
        if self.next_voter_change <= now && self.kinds.contains(&"voters") {
            self.next_voter_change = now + self.millis(1, 1_000);
            self.change_voter();
        }
        if self.next <= now {
            self.next = now + self.millis(100, 1_500);
            if let Some(kind) = self.pick(&self.kinds.clone()) {
                self.inject(sim, kind);
            }
        }
    }

    /// Ends all faults.
    pub fn heal(&mut self, sim: &mut Sim<'_>) {
        for (_, undo) in std::mem::take(&mut self.active) {
            self.undo(sim, &undo);
        }
        self.world.record(Observation::Fault("none from here on".into()));
    }

    /// Requests that the excluded nodes become voters.
    pub fn add_excluded_voters(&self) {
        for (node, leader) in self
            .excluded
            .iter()
            .filter_map(|node| Some((*node, self.world.leader()?)))
        {
            self.world
                .send_command(leader, NodeCommand::ChangeVoter(VoterChange::Add, node));
        }
    }

    /// Adds or removes a voter, as an operator would.
    fn change_voter(&mut self) {
        let free: Vec<NodeIndex> = (self.world.topology.permanent_voters..self.world.hosts.len()).collect();
        if let Some((node, leader)) = self.pick(&free).zip(self.world.leader()) {
            let change = if self.world.is_voter(node) {
                VoterChange::Remove
            } else {
                VoterChange::Add
            };
            self.excluded.insert(node);
            self.send_command(leader, NodeCommand::ChangeVoter(change, node));
        }
    }

    fn millis(&self, from: u64, to: u64) -> Duration {
        Duration::from_millis(from + self.rng.below(to - from))
    }

    fn pick<T: Copy>(&self, from: &[T]) -> Option<T> {
        let index = usize::try_from(self.rng.below(from.len() as u64)).ok()?;
        from.get(index).copied()
    }

    fn random_node(&self) -> NodeIndex {
        self.pick(&(0..self.world.hosts.len()).collect::<Vec<_>>())
            .unwrap_or(0)
    }

    /// Picks a node, usually the leader, where most bugs show.
    fn victim(&self) -> NodeIndex {
        let leader = self.world.leader().filter(|_| self.rng.below(3) != 0);
        leader.unwrap_or_else(|| self.random_node())
    }

    fn links_of(&self, node: NodeIndex) -> Vec<(NodeIndex, NodeIndex)> {
        (0..self.world.hosts.len())
            .filter(|other| *other != node)
            .map(|other| (node, other))
            .collect()
    }

    fn record(&self, what: String) {
        self.world.record(Observation::Fault(what));
    }

    fn schedule_undo(&mut self, sim: &Sim<'_>, time: Duration, undo: Undo) {
        self.active.push((sim.elapsed() + time, undo));
    }

    fn inject(&mut self, sim: &mut Sim<'_>, kind: &'static str) {
        let node = self.victim();
        match kind {
            "kill" | "power" => self.crash(sim, node, kind == "power"),
            "blackout" => {
                for node in 0..self.world.hosts.len() {
                    self.crash(sim, node, true);
                }
            }
            "cut" | "one-way" | "stall" | "lapse" => self.partition(sim, node, kind),
            "loss" => {
                let per_mille = 2 + self.rng.below(30);
                sim.set_fail_rate(per_mille as f64 / 1_000.0);
                self.record(format!("{per_mille} of 1000 messages are lost"));
                let time = self.millis(300, 3_000);
                self.schedule_undo(sim, time, Undo::Lossless);
            }
            "slow-disk" => {
                let factor = 2 + self.rng.below(40);
                self.world.slowness[node].store(factor, Ordering::Relaxed);
                self.record(format!("disk of {node} is {factor} times slower"));
                let time = self.millis(300, 3_000);
                self.schedule_undo(sim, time, Undo::Fast(node));
            }
            "wipe" | "old-disk" => self.wipe(sim, kind),
            "voters" => self.change_voter(),
            // Before bootstrap, controllers find each other only through their configuration.
            "move" if self.world.leader().is_some() => {
                self.crash(sim, node, false);
                self.world.hosts[node].lock().port += 1;
                self.record(format!("{node} gets another address"));
            }
            "hand-over" => self.send_command(node, NodeCommand::TransferLeadership),
            "roll" => self.send_command(node, NodeCommand::GracefulRestart),
            "in-place" => self.send_command(node, NodeCommand::RestartInPlace),
            _ => self.send_command(node, NodeCommand::Snapshot),
        }
    }

    fn send_command(&self, node: NodeIndex, command: NodeCommand) {
        if self.world.send_command(node, command) {
            self.record(format!("{node} is told: {command:?}"));
        }
    }

    fn crash(&mut self, sim: &mut Sim<'_>, node: NodeIndex, power: bool) {
        if self.down.contains(&node) {
            return;
        }
        sim.crash(name(node));
        self.down.push(node);
        {
            let mut host = self.world.hosts[node].lock();
            host.commands = None;
            host.status = Default::default();
            if power {
                host.lose_power(self.rng.next_u64());
            }
        }
        self.record(format!(
            "{node} {}",
            if power { "loses power" } else { "is killed" }
        ));
        let time = match self.rng.below(3) {
            0 => self.millis(1_000, 6_000),
            _ => self.millis(10, 800),
        };
        self.schedule_undo(sim, time, Undo::Bounce(node));
    }

    fn partition(&mut self, sim: &mut Sim<'_>, node: NodeIndex, kind: &str) {
        let mut links = self.links_of(node);
        if kind == "cut" && self.rng.below(2) == 0 {
            links.truncate(1);
        }
        for (one, other) in &links {
            match kind {
                "cut" => sim.partition(name(*one), name(*other)),
                "one-way" => sim.partition_oneway(name(*one), name(*other)),
                _ => sim.hold(name(*one), name(*other)),
            }
        }
        self.record(format!("{kind}: {links:?}"));
        // A lapse lasts about as long as the lease, so it is sometimes detected and sometimes narrowly missed.
        let time = match kind {
            "lapse" => self.millis(150, 450),
            _ => self.millis(100, 3_000),
        };
        let undo = match kind {
            "cut" | "one-way" => Undo::Repair(links),
            _ => Undo::Release(links),
        };
        self.schedule_undo(sim, time, undo);
    }

    /// Wipes a voter's disk, or temporarily restores the last wiped disk. Requires three permanent voters that all
    /// currently vote, because the quorum tolerates one lost disk at a time.
    fn wipe(&mut self, sim: &mut Sim<'_>, kind: &str) {
        let world = self.world;
        let returning = self.wiped.filter(|_| kind == "old-disk");
        let node = returning.unwrap_or_else(|| self.random_node() % world.topology.permanent_voters.max(1));
        let knows_its_vote = {
            let host = world.hosts[node].lock();
            host.status.voters.contains(&host.directory)
        };
        if world.topology.permanent_voters < 3
            || !(0..world.topology.permanent_voters).all(|node| world.is_voter(node))
            || !knows_its_vote
        {
            return;
        }
        self.crash(sim, node, false);
        self.wiped = Some(node);
        if returning.is_some() {
            world.hosts[node].lock().swap_disks();
            self.schedule_undo(sim, self.millis(1_000, 3_000), Undo::NewDisk(node));
            return self.record(format!("the old disk of {node} turns up"));
        }
        world.hosts[node].lock().lose_disk(node);
        self.record(format!("the disk of {node} is lost"));
    }

    fn undo(&mut self, sim: &mut Sim<'_>, undo: &Undo) {
        match undo {
            Undo::Bounce(node) => {
                self.down.retain(|down| down != node);
                sim.bounce(name(*node));
            }
            Undo::Repair(links) => {
                for (one, other) in links {
                    sim.repair(name(*one), name(*other));
                }
            }
            Undo::Release(links) => {
                for (one, other) in links {
                    sim.release(name(*one), name(*other));
                }
            }
            Undo::NewDisk(node) => {
                sim.crash(name(*node));
                let mut host = self.world.hosts[*node].lock();
                host.swap_disks();
                host.status = Default::default();
                if !self.down.contains(node) {
                    sim.bounce(name(*node));
                }
            }
            Undo::Lossless => sim.set_fail_rate(0.0),
            Undo::Fast(node) => self.world.slowness[*node].store(1, Ordering::Relaxed),
        }
        self.record(format!("over: {undo:?}"));
    }
}
