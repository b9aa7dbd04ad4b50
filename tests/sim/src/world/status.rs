//! What `millrace status` would say about the partition on which a client fails.

use ids::PartitionId;

use super::World;
use super::client_failures::FailingClient;
use crate::coverage::Mark;
use crate::message::NodeId;
use crate::observation::Observation;

impl World {
    pub(super) fn report_failing_client(&mut self, failing: &FailingClient) {
        let mut partitions = failing.operation.partitions(&self.latest_image);
        if partitions.is_empty() {
            return;
        }
        if let Some(earlier) = &failing.queued_behind {
            partitions.extend(earlier.partitions(&self.latest_image));
        }
        let status = partitions
            .into_iter()
            .find_map(|partition| self.status_of(partition, failing.stream.opener));
        self.observe(&Observation::ClientFails {
            last_response: failing.last_response.clone(),
            what: format!("{:?} fails to {:?}", failing.stream.opener, failing.operation),
            at: self.now,
            duration: failing.duration,
            status,
        });
    }

    /// Returns the cause that the status names. Only the nodes' reports are shipped code; the rest stands for the checks
    /// of the `millrace` command.
    fn status_of(&mut self, id: PartitionId, client: NodeId) -> Option<String> {
        let Some(leader) = self.latest_image.partition(id)?.leader else {
            return Some("the partition has no leader".to_owned());
        };
        let slot = &self.brokers[&leader.0];
        let is_reachable =
            slot.paused_until <= self.now && self.network.is_connected(client, NodeId::Broker(leader.0));
        let (Some(broker), true) = (&slot.process, is_reachable) else {
            return Some(format!("broker {leader} does not respond"));
        };
        if broker
            .image()
            .partition(id)
            .is_none_or(|state| state.leader != Some(leader))
        {
            return Some(format!("broker {leader} does not follow the controllers"));
        }
        let name = &self.latest_image.topics[&id.topic].name;
        let mut outages = broker.outages().into_iter();
        let Some(outage) = outages.find(|outage| outage.topic == *name && outage.partition == id.index.0)
        else {
            let controllers = self.controllers.values().filter_map(|slot| slot.process.as_ref());
            let mut active = controllers.filter(|controller| controller.active_in().is_some());
            return active.find_map(|controller| Some(controller.crash_loops.finding(leader)?.summary));
        };
        self.coverage.hit(Mark::OutageReported);
        Some(outage.last_error)
    }
}
