//! Reassigns partitions in use to more or fewer replicas, and cancels or redirects some reassignments.

use controller_core::command::{AlterPartitionReassignments, Command, Reassignment};
use ids::{BrokerId, PartitionId};
use metadata::image::Partition;

use crate::rng::Rng;
use crate::timeline::Fact;

use super::World;

/// Data that a fault destroys on one broker must exist on another.
const REPLICAS_MIN: usize = 2;
const REPLICAS_MAX: usize = 4;

impl World {
    pub(super) fn reassign(&mut self, entropy: u64, filter: fn(&Partition) -> bool) -> Option<String> {
        let active = self.active()?;
        let mut rng = Rng::new(entropy, "reassign");
        let mut partitions = Vec::new();
        let image = self.latest_image.clone();
        for topic in image.topics.values() {
            for (index, state) in topic.partitions.iter().filter(|(_, state)| filter(state)) {
                let is_cancelled = state.is_reassigning() && rng.per_mille(500);
                let target = (!is_cancelled).then(|| self.random_replicas(&mut rng));
                if let Some([first, ..]) = target.as_deref()
                    && !image.is_replica_online(state, *first)
                {
                    let id = PartitionId {
                        topic: topic.id,
                        index: *index,
                    };
                    self.note_replica(Fact::OfflineReplicaRequested, *first, id);
                }
                partitions.push(Reassignment {
                    topic: topic.name.clone(),
                    partition: index.0,
                    target,
                });
            }
        }
        let description = format!("reassigned: {partitions:?}");
        let command = Command::AlterPartitionReassignments(AlterPartitionReassignments {
            partitions,
            keep_replication_factor: false,
            timeout_ms: 5000,
        });
        self.send_command(active, command);
        Some(description)
    }

    fn random_replicas(&self, rng: &mut Rng) -> Vec<BrokerId> {
        let mut brokers: Vec<BrokerId> = self.brokers.keys().copied().map(BrokerId).collect();
        brokers.sort_by_cached_key(|_| rng.next_u64());
        brokers.truncate(*rng.pick(&[REPLICAS_MIN, 3, 3, REPLICAS_MAX]));
        brokers
    }
}
