//! What the active controller knows when a round begins.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use ids::{BrokerId, Moment, PartitionId};
use metadata::balancer::BalancerSettings;
use metadata::image::{Image, Partition};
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

    pub(super) fn log(&self, broker: BrokerId, id: PartitionId) -> Option<&LogLoad> {
        self.reports.get(&broker)?.report.logs.get(&id)
    }

    /// Returns the bytes that a new replica copies.
    pub(super) fn size_bytes(&self, id: PartitionId, state: &Partition) -> u64 {
        let logs = state.isr.iter().filter_map(|broker| self.log(*broker, id));
        logs.map(|log| log.size_bytes).max().unwrap_or(0)
    }
}
