//! A partition on three brokers, built from the shipped replica and fetcher over a log that is nothing but a list, and
//! a controller that is nothing but the rules of AlterPartition and of clean elections. It checks the laws of
//! replication after every step; it must not decide anything that the core decides.
#![allow(dead_code, reason = "each test binary uses its part")]

pub mod connection;
mod controller;
pub mod log;
mod node;

use std::collections::BTreeMap;
use std::time::Duration;

use broker_core::replica::{IsrProposal, Role};
use ids::{BrokerId, Moment};
use proptest::prelude::*;

use controller::Controller;
use log::Record;
use node::Node;

pub const LAG_MAX: Duration = Duration::from_secs(30);

/// One move of the world.
#[derive(Clone, Copy, Debug)]
pub enum Action {
    /// Whoever leads by its own belief appends this many records.
    Produce(u8),
    /// A follower sends a request and takes in the answer, of so many records at most.
    Fetch(usize, u8),
    /// A leader's lane takes in the fetches that were read.
    Drain(usize),
    /// A broker's lane sees the controller's newest state.
    Deliver(usize),
    /// The controller answers the oldest proposal.
    Respond,
    /// The controller takes the oldest proposal, and its answer is lost: the proposal is sent again.
    LoseResponse,
    /// The controller moves the leadership to the n-th in-sync member.
    Elect(usize),
    /// A broker dies: it keeps what it wrote.
    Kill(usize),
    /// The disk of a dead broker is emptied, unless it may hold what nobody else has.
    Wipe(usize),
    /// A dead broker comes back.
    Restart(usize),
    /// So many seconds pass.
    AdvanceTime(u8),
}

/// Random moves; most of them let replication go on.
pub fn actions(count: usize) -> impl Strategy<Value = Vec<Action>> {
    let node = || 0..3usize;
    let one = prop_oneof![
        5 => (1..4u8).prop_map(Action::Produce),
        9 => (node(), 1..4u8).prop_map(|(node, max)| Action::Fetch(node, max)),
        6 => node().prop_map(Action::Drain),
        5 => node().prop_map(Action::Deliver),
        4 => Just(Action::Respond),
        1 => Just(Action::LoseResponse),
        2 => node().prop_map(Action::Elect),
        1 => node().prop_map(Action::Kill),
        1 => node().prop_map(Action::Wipe),
        2 => node().prop_map(Action::Restart),
        2 => (1..40u8).prop_map(Action::AdvanceTime),
    ];
    prop::collection::vec(one, 1..count)
}

/// The world: three brokers, their controller, and what was committed.
pub struct World {
    pub controller: Controller,
    pub nodes: Vec<Node>,
    /// Who proposed, and what.
    pub proposals: Vec<(BrokerId, IsrProposal)>,
    /// Everything that a watermark ever covered.
    pub committed: Vec<Record>,
    pub now: Moment,
    next_value: u64,
}

impl World {
    /// Three brokers in sync; broker 0 leads.
    pub fn new(min_isr: usize) -> Self {
        let controller = Controller::new(min_isr);
        let nodes = (0..3).map(|id| Node::new(BrokerId(id))).collect();
        let mut world = Self {
            controller,
            nodes,
            proposals: Vec::new(),
            committed: Vec::new(),
            now: Moment::START,
            next_value: 0,
        };
        for node in 0..3 {
            world.deliver(node);
        }
        world
    }

    /// Makes one move; the law that broke, if one did.
    pub fn apply(&mut self, one: Action) -> Result<(), String> {
        match one {
            Action::Produce(count) => self.produce(count),
            Action::Fetch(node, max) => self.fetch(node, max),
            Action::Drain(node) => self.drain(node),
            Action::Deliver(node) => self.deliver(node),
            Action::Respond => self.respond(),
            Action::LoseResponse => self.lose_response(),
            Action::Elect(nth) => self.controller.elect(nth),
            Action::Kill(node) => self.kill(node),
            Action::Wipe(node) => self.wipe(node),
            Action::Restart(node) => self.restart(node),
            Action::AdvanceTime(seconds) => self.advance(Duration::from_secs(u64::from(seconds))),
        }
        self.check()
    }

    fn produce(&mut self, count: u8) {
        let leaders: Vec<usize> = (0..self.nodes.len())
            .filter(|node| self.is_leader(*node))
            .collect();
        for node in leaders {
            for _ in 0..count {
                self.next_value += 1;
                let value = self.next_value;
                self.nodes[node].append(value);
            }
            let end = self.nodes[node].log.end();
            let effects = self.nodes[node]
                .replica
                .as_mut()
                .unwrap()
                .on_appended(end, self.now);
            self.apply_effects(node, effects);
        }
    }

    fn is_leader(&self, node: usize) -> bool {
        self.nodes[node]
            .replica
            .as_ref()
            .is_some_and(|replica| matches!(replica.role(), Role::Leader(_)))
    }

    fn deliver(&mut self, node: usize) {
        if self.nodes[node].up {
            let assignment = self.controller.assignment(BrokerId(node as i32));
            let effects = self.nodes[node].apply_assignment(assignment, self.now);
            self.apply_effects(node, effects);
        }
    }

    fn drain(&mut self, node: usize) {
        for (follower, fetch) in std::mem::take(&mut self.nodes[node].unseen_fetches) {
            let Some(replica) = self.nodes[node].replica.as_mut() else {
                return;
            };
            if let Ok(effects) = replica.on_follower_fetch(follower, fetch) {
                self.apply_effects(node, effects);
            }
        }
    }

    fn respond(&mut self) {
        if self.proposals.is_empty() {
            return;
        }
        let (sender, proposal) = self.proposals.remove(0);
        let response = self.controller.alter_partition(sender, proposal);
        let node = sender.0 as usize;
        if let Some(replica) = self.nodes[node].replica.as_mut() {
            let effects = replica.on_alter_partition_response(response, self.now);
            self.apply_effects(node, effects);
        }
    }

    fn lose_response(&mut self) {
        if let Some((sender, proposal)) = self.proposals.first().cloned() {
            let _ = self.controller.alter_partition(sender, proposal);
        }
    }

    fn wipe(&mut self, node: usize) {
        let isr = self.controller.state.isr.contains(&BrokerId(node as i32));
        if !self.nodes[node].up && !isr {
            self.nodes[node].wipe();
        }
    }

    fn kill(&mut self, node: usize) {
        if self.nodes[node].up {
            self.nodes[node].kill();
            self.controller.fence(BrokerId(node as i32));
        }
    }

    fn restart(&mut self, node: usize) {
        if !self.nodes[node].up {
            self.controller.register(BrokerId(node as i32));
            self.nodes[node].up = true;
            self.deliver(node);
        }
    }

    fn advance(&mut self, duration: Duration) {
        self.now = self.now.after(duration);
        for node in 0..self.nodes.len() {
            if let Some(replica) = self.nodes[node].replica.as_mut() {
                let effects = replica.tick(self.now);
                self.apply_effects(node, effects);
            }
        }
    }

    /// Heals everything and lets replication run until nothing moves any more.
    pub fn heal_and_converge(&mut self) -> Result<(), String> {
        for node in 0..3 {
            self.restart(node);
        }
        for _ in 0..400 {
            self.now = self.now.after(Duration::from_millis(1500));
            for node in 0..3 {
                self.apply(Action::Deliver(node))?;
            }
            for node in 0..3 {
                self.apply(Action::Fetch(node, 3))?;
            }
            for node in 0..3 {
                self.apply(Action::Drain(node))?;
            }
            self.apply(Action::Respond)?;
            self.apply(Action::AdvanceTime(0))?;
        }
        self.check_converged()
    }

    fn check_converged(&self) -> Result<(), String> {
        let logs: BTreeMap<usize, &Vec<Record>> = self
            .nodes
            .iter()
            .enumerate()
            .map(|(id, node)| (id, &node.log.records))
            .collect();
        if logs.values().any(|log| *log != logs[&0]) {
            return Err(format!("healed replicas hold the same log: {logs:?}"));
        }
        if self.committed.len() != logs[&0].len() {
            return Err(format!(
                "everything is committed in the end: {} of {}",
                self.committed.len(),
                logs[&0].len()
            ));
        }
        if self.controller.state.isr.len() != 3 {
            return Err(format!(
                "everyone is in sync in the end: {:?}",
                self.controller.state.isr
            ));
        }
        Ok(())
    }

    /// The laws, looked at from outside.
    fn check(&mut self) -> Result<(), String> {
        for node in 0..self.nodes.len() {
            self.record_committed(node)?;
        }
        // Whoever may be elected holds everything that was ever shown.
        for member in &self.controller.state.isr {
            let log = &self.nodes[member.0 as usize].log.records;
            if !log.starts_with(&self.committed) {
                return Err(format!(
                    "an in-sync replica holds all that is committed: {member} has {log:?}, committed {:?}",
                    self.committed
                ));
            }
        }
        Ok(())
    }

    fn record_committed(&mut self, node: usize) -> Result<(), String> {
        let Some(replica) = &self.nodes[node].replica else {
            return Ok(());
        };
        let Role::Leader(leader_state) = replica.role() else {
            return Ok(());
        };
        let high_watermark = leader_state.log().high_watermark.0.0 as usize;
        let visible = &self.nodes[node].log.records[..high_watermark];
        let common = visible.len().min(self.committed.len());
        if visible[..common] != self.committed[..common] {
            return Err(format!(
                "what was shown once never changes: {visible:?}, before {:?}",
                self.committed
            ));
        }
        if self.committed.len() < visible.len() {
            if self.controller.state.isr.len() < self.controller.min_isr
                && leader_state.isr().members().len() < self.controller.min_isr
            {
                return Err("no watermark moves below min.insync.replicas".to_owned());
            }
            self.committed = visible.to_vec();
        }
        Ok(())
    }
}
