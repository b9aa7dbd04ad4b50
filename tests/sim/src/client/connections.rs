//! What every client has: connections to brokers, and what it knows of leaders.

use std::collections::BTreeMap;
use std::time::Duration;

use ids::{BrokerId, MetadataOffset, PartitionId};

use crate::message::{
    ClientRequest, NodeId, PartitionInfo, RequestBody, StreamKey, StreamMessage, StreamPurpose,
};
use crate::node::Output;
use crate::rng::Rng;

/// How often metadata is asked for again.
const METADATA_MAX_AGE: Duration = Duration::from_millis(700);
/// After an error.
const METADATA_BACKOFF: Duration = Duration::from_millis(60);

/// Connections to brokers, and what is known of leaders.
pub(super) struct Connections {
    pub me: NodeId,
    brokers: Vec<BrokerId>,
    pub rng: Rng,
    last_id: u64,
    open: BTreeMap<BrokerId, (StreamKey, bool)>,
    pub partitions: BTreeMap<PartitionId, PartitionInfo>,
    metadata_offset: MetadataOffset,
    pub refresh_at: Duration,
    /// Which topics it asks for.
    pub metadata_request: RequestBody,
}

impl Connections {
    pub fn new(me: NodeId, brokers: Vec<BrokerId>, rng: Rng) -> Self {
        let (open, partitions) = (BTreeMap::new(), BTreeMap::new());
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

    pub fn next_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    /// The connection to a broker if it is ready; else it is opened.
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

    pub fn on_ready(&mut self, key: StreamKey) {
        if let Some((_, ready)) = self.open.values_mut().find(|(existing, _)| *existing == key) {
            *ready = true;
        }
    }

    /// A connection ended; which broker it led to, if it was in use.
    pub fn on_closed(&mut self, now: Duration, key: StreamKey) {
        self.open.retain(|_, (existing, _)| *existing != key);
        self.refresh_soon(now);
    }

    pub fn refresh_soon(&mut self, now: Duration) {
        self.refresh_at = self.refresh_at.min(now + METADATA_BACKOFF);
    }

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

    pub fn any_broker(&mut self) -> BrokerId {
        *self.rng.pick(&self.brokers)
    }

    /// Asks somebody for metadata when that is due.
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

    /// Takes over what a broker knows, unless something newer is known. Partitions that are gone are forgotten.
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
