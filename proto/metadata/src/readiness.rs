//! What a broker lacks before the cluster can rely on it again. The readiness probe, `millrace status`, `millrace roll` and
//! the restart lease all use these functions.

use std::collections::BTreeSet;

use ids::{BrokerId, PartitionId};

use crate::image::{Image, Partition};

/// The maximum number of partitions that a message names.
const LISTED_MAX: usize = 3;

/// The reasons why other brokers cannot rely on one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Shortfall {
    /// The partitions whose ISR the broker can rejoin, and has not rejoined yet.
    pub lagging: BTreeSet<PartitionId>,
    /// The partitions whose ISR it cannot rejoin, because their log directory is offline.
    pub offline: BTreeSet<PartitionId>,
    /// The broker cannot take over diskless partitions, because the object store fails only for some brokers.
    pub lacks_store: bool,
}

impl Shortfall {
    /// Replicas that a reassignment is still adding are ignored. So are those without a leader to catch up with, which
    /// could keep the broker unready for ever.
    #[must_use]
    pub fn of_broker(image: &Image, broker: BrokerId) -> Self {
        let mut found = Self {
            lacks_store: lacks_store(image, broker),
            ..Self::default()
        };
        let is_expected = |partition: &&Partition| {
            partition.leader.is_some() && !partition.adding_replicas.contains(&broker)
        };
        // Both iterators are sorted, so a healthy broker needs no lookups.
        let mut isr = image.lookup().with_isr_member(broker).peekable();
        for id in image.lookup().assigned_to(broker) {
            while isr.next_if(|other| *other < id).is_some() {}
            if isr.peek() == Some(&id) {
                continue;
            }
            let Some(partition) = image
                .partition(id)
                .map(|partition| &**partition)
                .filter(is_expected)
            else {
                continue;
            };
            if image.is_replica_online(partition, broker) {
                found.lagging.insert(id);
            } else {
                found.offline.insert(id);
            }
        }
        found
    }

    /// Returns the number of replicas that should be in the ISR but are not.
    #[must_use]
    pub fn out_of_sync(&self) -> usize {
        self.lagging.len() + self.offline.len()
    }

    /// Returns a phrase that can follow "the broker is", unless it lacks nothing.
    #[must_use]
    pub fn describe(&self, image: &Image) -> Option<String> {
        let mut phrases = Vec::new();
        if !self.lagging.is_empty() {
            phrases.push(format!(
                "not in the ISR of {}",
                list_partitions(image, &self.lagging)
            ));
        }
        if !self.offline.is_empty() {
            phrases.push(format!(
                "not in the ISR of {}, whose log directory is offline",
                list_partitions(image, &self.offline)
            ));
        }
        if self.lacks_store {
            phrases.push("unable to use the object store, which other brokers can use".to_owned());
        }
        (!phrases.is_empty()).then(|| phrases.join(", and "))
    }
}

fn lacks_store(image: &Image, broker: BrokerId) -> bool {
    let reports = &image.wal.reports;
    reports.get(&broker).is_some_and(|report| !report.is_working)
        && image.diskless_topics().next().is_some()
        && reports
            .keys()
            .any(|other| can_use_store_instead(image, *other, broker))
}

/// Returns true if a broker can lead diskless partitions.
#[must_use]
pub fn can_lead_diskless(image: &Image, id: BrokerId) -> bool {
    image
        .brokers
        .get(&id)
        .is_some_and(|broker| broker.is_active() && broker.has_object_store && !broker.directories.is_empty())
}

/// Returns true if `successor` could read the diskless partitions of `leader` from the object store. If the leader's
/// requests fail, the successor's must have worked since.
#[must_use]
pub fn can_use_store_instead(image: &Image, successor: BrokerId, leader: BrokerId) -> bool {
    let reports = &image.wal.reports;
    let failed_at = reports
        .get(&leader)
        .filter(|report| !report.is_working)
        .map(|report| report.checked_at);
    reports
        .get(&successor)
        .is_some_and(|report| report.is_working && failed_at < Some(report.checked_at))
}

/// Names the first few of these partitions.
#[must_use]
pub fn list_partitions(image: &Image, partitions: &BTreeSet<PartitionId>) -> String {
    let listed = partitions.iter().take(LISTED_MAX);
    let names: Vec<String> = listed.map(|id| image.partition_name(*id)).collect();
    match partitions.len().saturating_sub(LISTED_MAX) {
        0 => names.join(", "),
        more => format!("{} and {more} more", names.join(", ")),
    }
}
