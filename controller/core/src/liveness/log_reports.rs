//! What brokers said last of their logs. It outlasts their sessions: the last word of a leader tells what is lost with it.

use std::collections::BTreeMap;

use ids::{BrokerEpoch, BrokerId, PartitionId};
use metadata::image::{Image, LogReport};

/// By broker, of one incarnation each.
#[derive(Clone, Debug, Default)]
pub struct LogReports(BTreeMap<BrokerId, (BrokerEpoch, BTreeMap<PartitionId, LogReport>)>);

impl LogReports {
    /// Every heartbeat says all that its broker has to say.
    pub fn record(&mut self, broker: BrokerId, epoch: BrokerEpoch, reports: &[(PartitionId, LogReport)]) {
        self.0.insert(broker, (epoch, reports.iter().copied().collect()));
    }

    /// What the registered process of a broker said last of a partition.
    #[must_use]
    pub fn get(&self, image: &Image, broker: BrokerId, partition: PartitionId) -> Option<LogReport> {
        let (epoch, reports) = self.0.get(&broker)?;
        let is_registered = image.brokers.get(&broker).is_some_and(|it| it.epoch == *epoch);
        reports.get(&partition).copied().filter(|_| is_registered)
    }
}
