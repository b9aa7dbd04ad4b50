//! Links between nodes: how long a message takes, and whether it arrives at all.
//!
//! Must not: know messages. A cut is one-way; two cuts make a full one.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::message::NodeId;
use crate::rng::Rng;

/// How links behave while no fault is on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LinkProfile {
    /// Least delay.
    pub delay_min: Duration,
    /// Usual largest delay.
    pub delay_max: Duration,
    /// Of a thousand messages so many take much longer, and so arrive out of order.
    pub slow_per_mille: u64,
    /// Of a thousand questions or answers so many are lost.
    pub lost_per_mille: u64,
    /// Of a thousand questions so many arrive twice.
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
    /// The present behaviour.
    pub link_profile: LinkProfile,
    block: BTreeSet<(NodeId, NodeId)>,
}

impl Network {
    /// Links that work.
    #[must_use]
    pub fn new(rng: Rng, link_profile: LinkProfile) -> Self {
        Self {
            rng,
            link_profile,
            block: BTreeSet::new(),
        }
    }

    /// Nothing goes from the one to the other from now on.
    pub fn block(&mut self, from: NodeId, to: NodeId) {
        self.block.insert((from, to));
    }

    /// Everything goes from the one to the other again.
    pub fn unblock(&mut self, from: NodeId, to: NodeId) {
        self.block.remove(&(from, to));
    }

    /// Everything goes everywhere again.
    pub fn unblock_all(&mut self) {
        self.block.clear();
    }

    /// Whether a message from the one can reach the other.
    #[must_use]
    pub fn can_reach(&self, from: NodeId, to: NodeId) -> bool {
        !self.block.contains(&(from, to))
    }

    /// Whether both can talk: what a connection needs.
    #[must_use]
    pub fn is_connected(&self, one: NodeId, other: NodeId) -> bool {
        self.can_reach(one, other) && self.can_reach(other, one)
    }

    /// How long a message takes.
    pub fn delay(&mut self) -> Duration {
        let link_profile = self.link_profile;
        if self.rng.per_mille(link_profile.slow_per_mille) {
            return self
                .rng
                .duration(link_profile.delay_max * 5, link_profile.delay_max * 60);
        }
        self.rng.duration(link_profile.delay_min, link_profile.delay_max)
    }

    /// The moments, from now, at which copies of a message arrive: none if it is lost.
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
