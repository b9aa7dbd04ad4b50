//! A model of one partition on three brokers. It uses the real replica and fetcher, a log that is a plain list, and a
//! controller that implements only AlterPartition and clean elections. It checks the replication invariants after every
//! step. It must not make any decision that the core makes.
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

/// One step of the model.
#[derive(Clone, Copy, Debug)]
pub enum Action {
    /// Every broker that believes it is the leader appends this many records.
    Produce(u8),
    /// A follower fetches at most this many records.
    Fetch(usize, u8),
    /// A leader's lane processes the fetches that were read.
    Drain(usize),
    /// A broker's lane sees the controller's newest state.
    Deliver(usize),
    /// The controller responds to the oldest proposal.
    Respond,
    /// The controller applies the oldest proposal, but the response is lost and the proposal is sent again.
    LoseResponse,
    /// The controller elects the n-th ISR member.
    Elect(usize),
    /// A broker is killed, and keeps its log.
    Kill(usize),
    /// The disk of a dead broker is erased, unless it may have the only copy of a record.
    Wipe(usize),
    /// A dead broker restarts.
    Restart(usize),
    /// This many seconds pass.
    AdvanceTime(u8),
}

/// Generates random actions, most of which advance replication.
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

/// The model: three brokers, their controller, and the committed records.
pub struct World {
    pub controller: Controller,
    pub nodes: Vec<Node>,
    /// The pending ISR proposals and their senders.
    pub proposals: Vec<(BrokerId, IsrProposal)>,
    /// Every record that was ever below a leader's high watermark.
    pub committed: Vec<Record>,
    pub now: Moment,
    next_value: u64,
}

impl World {
    /// Creates three in-sync brokers with broker 0 as the leader.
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

    /// Applies one action. Returns the violated invariant as an error.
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
        let is_in_isr = self.controller.state.isr.contains(&BrokerId(node as i32));
        if !self.nodes[node].up && !is_in_isr {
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

    /// Restarts all dead brokers and runs replication until it converges.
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

    /// Checks the invariants from outside the replicas.
    fn check(&mut self) -> Result<(), String> {
        for node in 0..self.nodes.len() {
            self.record_committed(node)?;
        }
        // Every electable replica has every record that was ever visible.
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
