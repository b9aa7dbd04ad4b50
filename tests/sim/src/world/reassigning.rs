//! An administrator gives partitions other replicas while they are used, more or fewer, and changes his mind.

use controller_core::command::{AlterPartitionReassignments, Command, Reassignment};
use ids::BrokerId;
use metadata::image::Partition;

use crate::chance::Chance;

use super::World;

/// What the faults take from one broker must be on another.
const REPLICAS_MIN: usize = 2;
const REPLICAS_MAX: usize = 4;

impl World {
    pub(super) fn reassign(&mut self, dice: u64, is_meant: fn(&Partition) -> bool) -> Option<String> {
        let active = self.active()?;
        let mut chance = Chance::of(dice, "reassign");
        let mut partitions = Vec::new();
        for topic in self.newest.topics.values() {
            for (index, state) in topic.partitions.iter().filter(|(_, state)| is_meant(state)) {
                let is_cancelled = state.is_reassigning() && chance.per_mille(500);
                partitions.push(Reassignment {
                    topic: topic.name.clone(),
                    partition: index.0,
                    target: (!is_cancelled).then(|| self.some_brokers(&mut chance)),
                });
            }
        }
        let told = format!("reassigned: {partitions:?}");
        let command = Command::AlterPartitionReassignments(AlterPartitionReassignments {
            partitions,
            keep_replication_factor: false,
            timeout_ms: 5000,
        });
        self.wish(active, command);
        Some(told)
    }

    fn some_brokers(&self, chance: &mut Chance) -> Vec<BrokerId> {
        let mut brokers: Vec<BrokerId> = self.brokers.keys().copied().map(BrokerId).collect();
        brokers.sort_by_cached_key(|_| chance.bits());
        brokers.truncate(*chance.pick(&[REPLICAS_MIN, 3, 3, REPLICAS_MAX]));
        brokers
    }
}
