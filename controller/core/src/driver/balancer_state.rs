//! The driver's soft state for the balancer.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ids::{BrokerId, Moment};
use metadata::image::Image;

use crate::balancer::{BalancerStatus, Memory, ReceivedReport};

/// Standby controllers watch the brokers too, so that a failover does not restart the wait for a lost one.
#[derive(Debug, Default)]
pub(super) struct BalancerState {
    pub watching_since: Option<Moment>,
    pub unfenced_at: BTreeMap<BrokerId, Moment>,
    pub restarting_at: Option<Moment>,
    pub is_round_running: bool,
    pub active: ActiveState,
}

/// The part that only the active controller has.
#[derive(Debug, Default)]
pub(super) struct ActiveState {
    pub reports: BTreeMap<BrokerId, ReceivedReport>,
    pub memory: Memory,
    pub last_round: Option<LastRound>,
    /// The next round need not wait for its interval.
    pub needs_early_round: bool,
    pub status: Option<Arc<BalancerStatus>>,
}

/// The round that is running, or ran last.
#[derive(Debug)]
pub(super) struct LastRound {
    pub image: Image,
    pub started_at: Moment,
    pub interval: Duration,
    pub duration: Duration,
}

impl BalancerState {
    pub(super) fn watch(&mut self, committed: &Image, now: Moment) {
        self.watching_since.get_or_insert(now);
        let mut is_restarting = !committed.restarts.leases.is_empty();
        for (id, broker) in &committed.brokers {
            if broker.fenced {
                self.unfenced_at.entry(*id).or_insert(now);
            } else {
                self.unfenced_at.insert(*id, now);
                is_restarting |= broker.in_controlled_shutdown;
            }
        }
        if is_restarting {
            self.restarting_at = Some(now);
        }
    }

    /// Forgets what was based on proposals that were not committed. Their partition epochs may be used again.
    pub(super) fn discard_rounds(&mut self) {
        self.active.last_round = None;
        self.active.memory = Memory::default();
    }
}
