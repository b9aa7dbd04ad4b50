//! State common to all clients: broker connections and cached metadata.

use std::collections::BTreeMap;
use std::time::Duration;

use ids::{BrokerId, MetadataOffset, PartitionId};

use crate::message::{
    ClientRequest, NodeId, PartitionInfo, RequestBody, StreamKey, StreamMessage, StreamPurpose,
};
use crate::node::Output;
use crate::rng::Rng;

/// Interval between metadata refreshes.
const METADATA_MAX_AGE: Duration = Duration::from_millis(700);
/// Delay before a metadata refresh after an error.
const METADATA_BACKOFF: Duration = Duration::from_millis(60);

/// A client's broker connections and cached metadata.
pub(super) struct Connections {
    pub me: NodeId,
    brokers: Vec<BrokerId>,
    pub rng: Rng,
    last_id: u64,
    open: BTreeMap<BrokerId, (StreamKey, bool)>,
    pub partitions: BTreeMap<PartitionId, PartitionInfo>,
    metadata_offset: MetadataOffset,
    pub refresh_at: Duration,
    /// The request used for refreshes, which selects the topics.
    pub metadata_request: RequestBody,
}

impl Connections {
    /// Creates the state with no open connections.
    pub fn new(me: NodeId, brokers: Vec<BrokerId>, rng: Rng) -> Self {
        let open = BTreeMap::new();
        let partitions = BTreeMap::new();
        Self {
            me,
            brokers,
            rng,
            last_id: 0,
            open,
            partitions,
            metadata_offset: MetadataOffset(0),
            refresh_at: Duration::ZERO,
            metadata_request: RequestBody::Metadata,
        }
    }

    /// Returns a new ID for a stream or a request.
    pub fn next_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    /// Returns the connection to a broker if it is ready, and opens one if there is none.
    pub fn connect(&mut self, broker: BrokerId, out: &mut Vec<Output>) -> Option<StreamKey> {
        match self.open.get(&broker) {
            Some((key, true)) => Some(*key),
            Some((_, false)) => None,
            None => {
                let key = StreamKey {
                    opener: self.me,
                    number: self.next_id(),
                };
                self.open.insert(broker, (key, false));
                out.push(Output::Open(key, NodeId::Broker(broker.0), StreamPurpose::Client));
                None
            }
        }
    }

    /// Marks a connection as ready.
    pub fn on_ready(&mut self, key: StreamKey) {
        if let Some((_, ready)) = self.open.values_mut().find(|(existing, _)| *existing == key) {
            *ready = true;
        }
    }

    /// Forgets a closed connection and schedules a metadata refresh.
    pub fn on_closed(&mut self, now: Duration, key: StreamKey) {
        self.open.retain(|_, (existing, _)| *existing != key);
        self.refresh_soon(now);
    }

    /// Schedules a metadata refresh after the backoff.
    pub fn refresh_soon(&mut self, now: Duration) {
        self.refresh_at = self.refresh_at.min(now + METADATA_BACKOFF);
    }

    /// Sends a request and returns its correlation ID.
    pub fn send(&mut self, key: StreamKey, body: RequestBody, out: &mut Vec<Output>) -> u64 {
        let number = self.next_id();
        out.push(Output::Send(
            key,
            StreamMessage::Request(ClientRequest {
                correlation_id: number,
                body,
            }),
        ));
        number
    }

    /// Returns a random broker.
    pub fn any_broker(&mut self) -> BrokerId {
        *self.rng.pick(&self.brokers)
    }

    /// Requests metadata from a random broker when a refresh is due.
    pub fn refresh(&mut self, now: Duration, out: &mut Vec<Output>) {
        if now < self.refresh_at {
            return;
        }
        self.refresh_at = now + METADATA_MAX_AGE;
        let broker = self.any_broker();
        match self.connect(broker, out) {
            Some(key) => {
                self.send(key, self.metadata_request.clone(), out);
            }
            None => self.refresh_soon(now),
        }
    }

    /// Replaces the cached metadata, unless the cache is newer. Deleted partitions are forgotten.
    pub fn update_metadata(
        &mut self,
        up_to: MetadataOffset,
        partitions: BTreeMap<PartitionId, PartitionInfo>,
    ) {
        if self.metadata_offset <= up_to {
            self.metadata_offset = up_to;
            self.partitions = partitions;
        }
    }
}
