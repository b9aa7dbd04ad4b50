//! Keeps log directories under their limit.

use std::collections::BTreeMap;

use ids::{BrokerId, DirectoryId};
use metadata::balancer::Goal;

use crate::cluster::Restriction;
use crate::cluster_model::Planner;
use crate::plan::{Cause, Move, MoveKind};

/// A disk is relieved to this many points below the limit, so that it does not cross the limit again at once.
const RELIEF_PERCENT: u64 = 10;

impl Planner {
    pub(crate) fn relieve_disks(&mut self) {
        let limit = self.limits.disk_limit_percent;
        let mut logs: BTreeMap<(BrokerId, DirectoryId), Vec<usize>> = BTreeMap::new();
        for broker in &self.brokers {
            let over_limit = broker.disks.iter().filter(|disk| disk.excess(limit) > 0);
            logs.extend(over_limit.map(|disk| ((broker.id, disk.id), Vec::new())));
        }
        for index in &self.largest_first {
            let partition = &self.partitions[*index];
            for (broker, directory) in partition.replicas.iter().zip(&partition.directories) {
                if let Some(on_disk) = logs.get_mut(&(*broker, *directory)) {
                    on_disk.push(*index);
                }
            }
        }
        for ((broker, directory), largest_first) in logs {
            self.relieve_disk(broker, directory, &largest_first);
            if self.excess(broker, directory, limit) > 0 {
                self.report(Goal::DiskUsage, Cause::DiskOverLimit(broker), None);
            }
        }
    }

    /// Moves the largest logs first, because they usually grow fastest.
    fn relieve_disk(&mut self, broker: BrokerId, directory: DirectoryId, largest_first: &[usize]) {
        let target_percent = self.limits.disk_limit_percent.saturating_sub(RELIEF_PERCENT);
        for find_move in [Self::local_move, Self::move_to_other_broker] {
            for index in largest_first {
                let partition = &self.partitions[*index];
                if partition.size_bytes == 0 || self.excess(broker, directory, target_percent) == 0 {
                    break;
                }
                if matches!(partition.restriction, None | Some(Restriction::Unsettled))
                    && partition.leader.is_some()
                    && !partition.outruns_throttle
                    && let Some(planned) = find_move(self, *index, broker)
                {
                    self.apply(planned);
                }
            }
        }
    }

    fn local_move(&self, index: usize, broker: BrokerId) -> Option<Move> {
        if !self.broker(broker).is_open() || self.partitions[index].keeps_directory {
            return None;
        }
        let directory = self
            .broker(broker)
            .directory_for(self.partitions[index].size_bytes, self.limits.fill_percent)?;
        Some(Move {
            partition: index,
            goal: Goal::DiskUsage,
            kind: MoveKind::Directory(directory),
            from: broker,
            to: broker,
        })
    }

    fn move_to_other_broker(&self, index: usize, broker: BrokerId) -> Option<Move> {
        self.replacement(Goal::DiskUsage, index, broker).ok()
    }

    fn excess(&self, broker: BrokerId, directory: DirectoryId, percent: u64) -> u64 {
        let disk = self.broker(broker).disks.iter().find(|disk| disk.id == directory);
        disk.map_or(0, |disk| disk.excess(percent))
    }
}
