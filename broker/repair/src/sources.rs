//! Reads a partition's batches from its other replicas and from the object store.
//!
//! This module must not judge the batches.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use broker_core::copy_search::{Shortfall, Source};
use broker_network::peers::broker_client::{BrokerAddress, BrokerClient};
use broker_partitions::partition_handle::PartitionHandle;
use broker_remote_log::Storage;
use bytes::Bytes;
use ids::{BrokerId, Offset};
use remote_log::RemoteRead;
use tracing::debug;
use wire::messages::{ReadReplicaRequest, ReadReplicaResponse};
use wire::{ApiKey, ApiVersion, ErrorCode};

pub(crate) const READ_BYTES_MAX: u32 = 1 << 20;
const TIMEOUT: Duration = Duration::from_secs(10);
const THROTTLE_BACKOFF: Duration = Duration::from_millis(50);

enum Peer {
    Connected(BrokerClient),
    /// It is not asked again in this attempt.
    Unusable(Shortfall),
}

/// The connections of one attempt.
pub(crate) struct Sources<'a> {
    storage: &'a Storage,
    handle: &'a Arc<PartitionHandle>,
    peers: BTreeMap<BrokerId, Peer>,
    /// `None` unless another broker leads.
    pub leader: Option<BrokerId>,
    /// The leader and the ISR come first, and the store last.
    pub all: Vec<Source>,
    pub in_sync: Vec<Source>,
}

impl<'a> Sources<'a> {
    pub(crate) fn new(storage: &'a Storage, handle: &'a Arc<PartitionHandle>) -> Self {
        let me = storage.node.id;
        let state = &handle.snapshot.load().assignment.state;
        let mut others = state.replicas.clone();
        others.retain(|broker| *broker != me);
        others.sort_by_key(|broker| (state.leader != Some(*broker), !state.isr.contains(broker)));
        let in_sync = others.iter().copied().filter(|broker| state.isr.contains(broker));
        let mut all: Vec<Source> = others.iter().copied().map(Source::Replica).collect();
        if storage
            .node
            .published
            .load()
            .image
            .remote
            .logs
            .contains_key(&handle.id)
        {
            all.push(Source::ObjectStore);
        }
        Sources {
            storage,
            handle,
            peers: BTreeMap::new(),
            leader: state.leader.filter(|leader| *leader != me),
            in_sync: in_sync.map(Source::Replica).collect(),
            all,
        }
    }

    /// Returns batches, of which the first ones may end before `offset`.
    pub(crate) async fn read(&mut self, source: Source, offset: Offset) -> Result<Bytes, Shortfall> {
        let Source::Replica(broker) = source else {
            return self.read_store(offset).await;
        };
        let response = self.call(broker, offset).await?;
        self.obey_throttle(offset, response.records.len()).await;
        let next = Offset(response.next_offset);
        match response.error_code {
            ErrorCode::NONE if !response.records.is_empty() => Ok(response.records),
            ErrorCode::NONE => Err(Shortfall::Absent(next)),
            ErrorCode::KAFKA_STORAGE_ERROR if offset < next => Err(Shortfall::Unreadable(next)),
            ErrorCode::OFFSET_OUT_OF_RANGE => Err(Shortfall::Differs),
            _ => Err(Shortfall::Unavailable),
        }
    }

    async fn call(&mut self, broker: BrokerId, offset: Offset) -> Result<ReadReplicaResponse, Shortfall> {
        let failed = |error: io::Error| {
            debug!(%broker, %error, "cannot read from another replica");
            Peer::Unusable(Shortfall::Unavailable)
        };
        let peer = match self.peers.entry(broker) {
            Entry::Occupied(peer) => peer.into_mut(),
            Entry::Vacant(peer) => peer.insert(connect(self.storage, broker).await.unwrap_or_else(failed)),
        };
        let client = match peer {
            Peer::Connected(client) => client,
            Peer::Unusable(shortfall) => return Err(*shortfall),
        };
        let request = ReadReplicaRequest {
            topic_id: self.handle.id.topic.0,
            partition_index: self.handle.id.index.0,
            offset: offset.0,
            max_bytes: READ_BYTES_MAX as i32,
        };
        client
            .call(ApiVersion(0), &request, TIMEOUT)
            .await
            .map_err(|error| {
                *peer = failed(error);
                Shortfall::Unavailable
            })
    }

    async fn read_store(&self, offset: Offset) -> Result<Bytes, Shortfall> {
        if self
            .storage
            .node
            .published
            .load()
            .image
            .remote
            .log(self.handle.id)
            .end
            <= offset
        {
            return Err(Shortfall::Differs);
        }
        let log = self.storage.tiered_log(self.handle);
        match task::timeout(
            TIMEOUT,
            log.wait_for(|reader| reader.read(offset, READ_BYTES_MAX)),
        )
        .await
        {
            Ok(Ok(RemoteRead::Batches(read))) => Ok(read.buffer.0),
            Ok(Ok(RemoteRead::ContinuesLocally(_) | RemoteRead::Deleted)) => Err(Shortfall::Differs),
            Ok(Err(_)) | Err(_) => Err(Shortfall::Unavailable),
        }
    }

    /// A repair counts as replication, if this replica is throttled.
    async fn obey_throttle(&self, offset: Offset, size_bytes: usize) {
        let node = &self.storage.node;
        let replica = (self.handle.id, node.id);
        let is_throttled = || {
            node.follower_throttle
                .lock()
                .is_throttled(&node.published.load().image, replica)
        };
        if !is_throttled() {
            return;
        }
        let end = self.handle.log.bounds().log_end;
        node.follower_throttle
            .lock()
            .record(replica, size_bytes as u64, end, node.now());
        while is_throttled()
            && node
                .follower_throttle
                .lock()
                .is_quota_exceeded(replica, offset, 0, node.now())
        {
            task::sleep(THROTTLE_BACKOFF).await;
        }
    }
}

async fn connect(storage: &Storage, broker: BrokerId) -> io::Result<Peer> {
    let node = &storage.node;
    let address = BrokerAddress::from_image(
        &node.published.load().image,
        broker,
        &node.settings.inter_broker_listener,
    );
    let address = address.ok_or_else(|| io::Error::other("the broker has no inter-broker listener"))?;
    let mut client = task::timeout(TIMEOUT, node.connector.connect(address)).await??;
    let served = client.api_versions(TIMEOUT).await?.api_keys;
    let is_served =
        (served.iter()).any(|range| range.api_key == ApiKey::ReadReplica.code() && range.max_version >= 0);
    Ok(if is_served {
        Peer::Connected(client)
    } else {
        Peer::Unusable(Shortfall::Outdated)
    })
}
