//! Assigns each new replica to the log directory of its broker that has the fewest replicas and is not cordoned (R3.80,
//! R3.83).
//!
//! In Kafka, a broker with several directories chooses and reports the choice later (R3.81). If the directory fails
//! before that report, the controller does not know that it held the replica, and the partition keeps a leader that
//! cannot serve. Here the controller chooses, so there is no such window and no report.
//!
//! This module must not access a disk. Disk usage is unknown here, and Kafka ignores it too.

use std::collections::BTreeMap;

use ids::{BrokerId, DirectoryId};
use metadata::image::Image;

/// Assigns directories to the new replicas of one decision. It counts each broker's replicas in the image once and then
/// tracks its own choices, so thousands of new partitions cost only one scan.
pub(crate) struct DirectoryAssigner<'a> {
    image: &'a Image,
    brokers: BTreeMap<BrokerId, DirectoryLoad>,
}

impl<'a> DirectoryAssigner<'a> {
    pub(crate) fn new(image: &'a Image) -> Self {
        Self {
            image,
            brokers: BTreeMap::new(),
        }
    }

    /// Returns the directory for a new replica on a broker, or `UNASSIGNED` if the broker is not registered.
    pub(crate) fn assign(&mut self, broker: BrokerId) -> DirectoryId {
        let image = self.image;
        let Some(registered) = image.brokers.get(&broker) else {
            return DirectoryId::UNASSIGNED;
        };
        self.brokers
            .entry(broker)
            .or_insert_with(|| DirectoryLoad::new(image, broker, &registered.directories))
            .assign_least_loaded()
    }
}

/// The replica count of each directory of one broker, in registration order.
pub(crate) struct DirectoryLoad(Vec<(DirectoryId, usize)>);

impl DirectoryLoad {
    /// Counts the replicas in `directories`, which need not be registered yet.
    pub(crate) fn new(image: &Image, broker: BrokerId, directories: &[DirectoryId]) -> Self {
        let cordoned = image
            .brokers
            .get(&broker)
            .map_or(&[][..], |registration| &registration.cordoned);
        // If all directories are cordoned, the broker's existing replicas still need one.
        let all_cordoned = directories.iter().all(|directory| cordoned.contains(directory));
        let usable = directories
            .iter()
            .filter(|directory| all_cordoned || !cordoned.contains(directory));
        let mut counts: Vec<(DirectoryId, usize)> = usable.map(|directory| (*directory, 0)).collect();
        // Skip counting if there is no choice, because a broker may have very many replicas.
        if counts.len() > 1 {
            for id in image.lookup().assigned_to(broker) {
                let directory = image
                    .partition(id)
                    .and_then(|partition| partition.directory_on(broker));
                if let Some((_, replicas)) =
                    counts.iter_mut().find(|(counted, _)| Some(*counted) == directory)
                {
                    *replicas += 1;
                }
            }
        }
        Self(counts)
    }

    /// Returns the directory with the fewest replicas and counts the new replica in it. Ties go to the first
    /// registered. Returns `MIGRATING` if the broker has no directory, until it registers one.
    pub(crate) fn assign_least_loaded(&mut self) -> DirectoryId {
        // `min_by_key` returns the first of equal elements.
        let Some((directory, replicas)) = self.0.iter_mut().min_by_key(|(_, replicas)| *replicas) else {
            return DirectoryId::MIGRATING;
        };
        *replicas += 1;
        *directory
    }
}
