//! Links between nodes: message delay and loss.
//!
//! This module must not know about messages. A block is one-way. A full network partition takes two blocks.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::message::NodeId;
use crate::rng::Rng;

/// Link behavior while no fault is active.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LinkProfile {
    pub delay_min: Duration,
    /// Usual largest delay.
    pub delay_max: Duration,
    /// Messages per thousand that take much longer, and so arrive out of order.
    pub slow_per_mille: u64,
    /// Requests or responses per thousand that are lost.
    pub lost_per_mille: u64,
    /// Requests per thousand that arrive twice.
    pub duplicated_per_mille: u64,
}

impl LinkProfile {
    /// Nothing is lost, late or repeated.
    pub const RELIABLE: Self = Self {
        delay_min: Duration::from_micros(100),
        delay_max: Duration::from_millis(1),
        slow_per_mille: 0,
        lost_per_mille: 0,
        duplicated_per_mille: 0,
    };
}

/// All links.
#[derive(Debug)]
pub struct Network {
    rng: Rng,
    pub link_profile: LinkProfile,
    block: BTreeSet<(NodeId, NodeId)>,
}

impl Network {
    /// Creates a network with no blocked links.
    #[must_use]
    pub fn new(rng: Rng, link_profile: LinkProfile) -> Self {
        Self {
            rng,
            link_profile,
            block: BTreeSet::new(),
        }
    }

    /// Blocks messages from `from` to `to`.
    pub fn block(&mut self, from: NodeId, to: NodeId) {
        self.block.insert((from, to));
    }

    /// Unblocks messages from `from` to `to`.
    pub fn unblock(&mut self, from: NodeId, to: NodeId) {
        self.block.remove(&(from, to));
    }

    /// Unblocks every link.
    pub fn unblock_all(&mut self) {
        self.block.clear();
    }

    /// Returns true if messages from `from` reach `to`.
    #[must_use]
    pub fn can_reach(&self, from: NodeId, to: NodeId) -> bool {
        !self.block.contains(&(from, to))
    }

    /// Returns true if both directions work, as a connection requires.
    #[must_use]
    pub fn is_connected(&self, one: NodeId, other: NodeId) -> bool {
        self.can_reach(one, other) && self.can_reach(other, one)
    }

    /// Generates the delay of one message.
    pub fn delay(&mut self) -> Duration {
        let link_profile = self.link_profile;
        if self.rng.per_mille(link_profile.slow_per_mille) {
            return self
                .rng
                .duration(link_profile.delay_max * 5, link_profile.delay_max * 60);
        }
        self.rng.duration(link_profile.delay_min, link_profile.delay_max)
    }

    /// Returns the delay of each copy of a message, or none if it is lost.
    pub fn delivery_delays(&mut self, from: NodeId, to: NodeId) -> Vec<Duration> {
        if !self.can_reach(from, to) || self.rng.per_mille(self.link_profile.lost_per_mille) {
            return Vec::new();
        }
        let mut delays = vec![self.delay()];
        if self.rng.per_mille(self.link_profile.duplicated_per_mille) {
            delays.push(self.delay() * 3);
        }
        delays
    }
}
