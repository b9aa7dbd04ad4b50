//! Turns what the shipped broker does into observations for the checkers, and into marks of rare branches.
//!
//! This module must not change the broker.

mod batches;
mod coordinators;
mod facts;
mod lane_events;
pub mod log_lines;
mod partitions;
mod served;
mod share;
mod stored_members;
mod tiering;
mod transactions;
mod watcher;

use broker_metrics::{Observed, Observer};

pub use self::batches::{keyed_batch, list_batches, list_remote_batches, log_end_position, stored_batch};
pub use self::watcher::Watcher;

impl Observer for Watcher {
    fn observe(&self, event: Observed<'_>) {
        match event {
            Observed::ReplayStarted(partition, epoch) => self.on_replay_started(partition, epoch),
            Observed::Replayed(partition, epoch, record) => self.on_replayed(partition, epoch, record),
            Observed::CoordinatorLoaded(partition, epoch) => self.on_loaded(partition, epoch),
            Observed::CoordinatorEffects(partition, epoch, effects) => {
                self.on_effects(partition, epoch, effects)
            }
            Observed::ShareLocks {
                partition,
                leader_epoch,
                member,
                change,
            } => self.on_lock_change(partition, leader_epoch, member, change),
            Observed::LeaderStep(partition, step) => self.on_leader_step(partition, step),
        }
    }
}
