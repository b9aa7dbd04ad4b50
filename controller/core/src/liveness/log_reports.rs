//! The latest log reports of each broker. They outlive sessions, because a failed leader's last report shows which
//! records are lost with it.

use std::collections::BTreeMap;

use ids::{BrokerEpoch, BrokerId, PartitionId};
use metadata::image::{Image, LogReport};

/// The log reports of each broker's latest incarnation.
#[derive(Clone, Debug, Default)]
pub struct LogReports(BTreeMap<BrokerId, (BrokerEpoch, BTreeMap<PartitionId, LogReport>)>);

impl LogReports {
    /// Replaces the broker's reports. Every heartbeat carries the full set.
    pub fn record(&mut self, broker: BrokerId, epoch: BrokerEpoch, reports: &[(PartitionId, LogReport)]) {
        self.0.insert(broker, (epoch, reports.iter().copied().collect()));
    }

    /// Returns the latest report for a partition from the broker's registered incarnation.
    #[must_use]
    pub fn get(&self, image: &Image, broker: BrokerId, partition: PartitionId) -> Option<LogReport> {
        let (epoch, reports) = self.0.get(&broker)?;
        let is_registered = image
            .brokers
            .get(&broker)
            .is_some_and(|registration| registration.epoch == *epoch);
        if !is_registered {
            return None;
        }
        reports.get(&partition).copied()
    }
}
