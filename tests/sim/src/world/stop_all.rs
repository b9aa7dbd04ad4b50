//! All brokers shut down gracefully at once, as with `kubectl delete pods --all` or a power test, while producers wait
//! for responses.

use std::time::Duration;

use crate::message::NodeId;
use crate::node::{ClientCommand, Input};
use crate::plan::Fault;
use crate::rng::Rng;
use crate::streams::Address;

use super::{World, WorldEvent};

/// Time after which a producer's burst is in flight or in some logs.
const IN_FLIGHT_DELAY_MAX: Duration = Duration::from_millis(15);

impl World {
    /// Makes producers send a full window, then blocks their responses and stops every broker.
    pub(super) fn stop_all(&mut self, fault: Fault) -> String {
        let producers: Vec<u32> = self.producers.keys().copied().collect();
        for id in producers {
            let node = NodeId::Client(id);
            self.deliver(Address { node, boot: 0 }, Input::Client(ClientCommand::Burst));
        }
        let mut rng = Rng::new(fault.entropy, "stop-all");
        let blocked_at = self.now + rng.duration(Duration::ZERO, IN_FLIGHT_DELAY_MAX);
        self.queue.schedule(blocked_at, WorldEvent::BlockClients);
        let healed_at = blocked_at + rng.duration(Duration::from_millis(200), Duration::from_secs(2));
        self.queue.schedule(healed_at, WorldEvent::UnblockClients);
        let brokers: Vec<i32> = self.brokers.keys().copied().collect();
        for id in brokers {
            let at = blocked_at + rng.duration(Duration::ZERO, IN_FLIGHT_DELAY_MAX);
            self.queue.schedule(at, WorldEvent::Stop(id));
        }
        "all brokers shut down gracefully at once".to_owned()
    }

    /// Returns the directed links between producers and brokers.
    fn client_links(&self) -> Vec<(NodeId, NodeId)> {
        let brokers = self.brokers.keys().map(|id| NodeId::Broker(*id));
        let pairs =
            brokers.flat_map(|broker| self.producers.keys().map(move |id| (NodeId::Client(*id), broker)));
        pairs
            .flat_map(|(client, broker)| [(client, broker), (broker, client)])
            .collect()
    }

    pub(super) fn block_clients(&mut self) {
        if !self.healed {
            for (from, to) in self.client_links() {
                self.network.block(from, to);
            }
        }
    }

    pub(super) fn unblock_clients(&mut self) {
        for (from, to) in self.client_links() {
            self.network.unblock(from, to);
        }
        let deliveries = self.streams.resume(self.now, &mut self.network);
        self.schedule_deliveries(deliveries);
    }
}
