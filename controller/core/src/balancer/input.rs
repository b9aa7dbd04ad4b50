//! What the active controller knows when a round begins.

use std::collections::{BTreeMap, BTreeSet, btree_map};
use std::iter::Peekable;
use std::sync::Arc;
use std::time::Duration;

use ids::{BrokerId, DirectoryId, Moment, PartitionId};
use metadata::balancer::BalancerSettings;
use metadata::image::Image;
use metadata::load_report::{LoadReport, LogLoad};

/// A load report and the time of its arrival.
#[derive(Clone, Debug)]
pub(crate) struct ReceivedReport {
    pub at: Moment,
    pub report: Arc<LoadReport>,
}

/// An immutable copy, so that the driver can go on while the round runs.
#[derive(Clone, Debug)]
pub(crate) struct RoundInput {
    pub now: Moment,
    pub image: Image,
    pub settings: BalancerSettings,
    /// The latest report of each unfenced broker's current process.
    pub reports: BTreeMap<BrokerId, ReceivedReport>,
    /// The active brokers that show no sign of failure.
    pub dependable: BTreeSet<BrokerId>,
    /// The last time at which each broker was unfenced. For the others, only `watching_since` is known.
    pub unfenced_at: BTreeMap<BrokerId, Moment>,
    pub watching_since: Moment,
    /// The last time at which a node held a restart lease or was shutting down.
    pub restarting_at: Option<Moment>,
    /// One of the brokers that wait for a restart lease.
    pub lease_waiter: Option<BrokerId>,
}

impl RoundInput {
    /// Returns the age up to which a report counts as current.
    pub(super) fn report_age_max(&self) -> Duration {
        (3 * self.settings.interval).max(Duration::from_secs(2))
    }

    /// Returns the time for which a partition is left alone after a move.
    pub(super) fn cooldown(&self) -> Duration {
        10 * self.settings.interval
    }

    pub(super) fn is_down(&self, broker: BrokerId) -> bool {
        self.image.brokers.get(&broker).is_none_or(|broker| broker.fenced)
    }

    pub(super) fn down_for(&self, broker: BrokerId) -> Duration {
        self.now
            .since(*self.unfenced_at.get(&broker).unwrap_or(&self.watching_since))
    }

    /// Returns true if a broker has reported that more than this percentage of a log directory is used.
    pub(super) fn is_fuller_than(&self, broker: BrokerId, directory: DirectoryId, percent: u64) -> bool {
        let report = self.reports.get(&broker);
        let mut disks = report.iter().flat_map(|received| &received.report.disks);
        disks.any(|disk| disk.directory == directory && disk.used_bytes > disk.capacity_bytes / 100 * percent)
    }

    pub(super) fn log(&self, broker: BrokerId, id: PartitionId) -> Option<&LogLoad> {
        self.reports.get(&broker)?.report.logs.get(&id)
    }
}

/// Finds the reported logs of partitions in ascending order, which is many times faster than a search for each.
pub(super) struct LogCursor<'a>(BTreeMap<BrokerId, Peekable<btree_map::Iter<'a, PartitionId, LogLoad>>>);

impl<'a> LogCursor<'a> {
    pub(super) fn new(input: &'a RoundInput) -> Self {
        let reports = input.reports.iter();
        Self(
            reports
                .map(|(id, received)| (*id, received.report.logs.iter().peekable()))
                .collect(),
        )
    }

    pub(super) fn seek(&mut self, broker: BrokerId, id: PartitionId) -> Option<&'a LogLoad> {
        let logs = self.0.get_mut(&broker)?;
        while let Some((reported, log)) = logs.next_if(|(reported, _)| **reported <= id) {
            if *reported == id {
                return Some(log);
            }
        }
        None
    }
}

/// Returns the bytes that a new replica copies, from the logs of the existing ones.
pub(super) fn size_bytes<'a>(logs: impl Iterator<Item = &'a LogLoad>) -> u64 {
    logs.map(|log| log.size_bytes).max().unwrap_or(0)
}
