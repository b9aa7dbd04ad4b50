//! Sends openraft's messages to other controllers over gRPC.
//!
//! Replication, heartbeats and snapshots have a connection each, so that a large message never delays a small one.
//! Names are resolved at every dial, and a resolution failure counts as unreachable. This module must not retry:
//! openraft does.

use std::collections::HashMap;
use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures::StreamExt;
use grpc::v1::quorum_client::QuorumClient;
use grpc::v1::{Addressed, Answer, SnapshotChunk};
use net::ChannelTimeouts;
use openraft::OptionalSend;
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{RPCOption, RaftNetworkFactory, RaftNetworkV2};
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse,
    VoteRequest, VoteResponse,
};
use parking_lot::Mutex;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;
use tonic::transport::Channel;

use super::append_stream::AppendStream;
use super::heartbeat_lease::HeartbeatLease;
use super::messages::{self, VoteKind};
use super::peers::PeerRegistry;
use crate::quorum::election::backoff::ElectionBackoff;
use crate::quorum::membership::encoding;
use crate::quorum::pauses::ALLOWANCE_MAX;
use crate::quorum::storage::snapshots::{SnapshotFile, SnapshotStore};
use crate::quorum::types::{Peer, TypeConfig, Vote, encode_snapshot_meta, encode_vote, position};

/// The maximum message size. A batch is at most 4 MiB.
pub const MESSAGE_BYTES_MAX: usize = 8 * 1024 * 1024;
const SNAPSHOT_CHUNK_BYTES: usize = 256 * 1024;
const CHANNEL_TIMEOUTS: ChannelTimeouts = ChannelTimeouts {
    connect: Duration::from_millis(500),
    keep_alive: Some(Duration::from_secs(1)),
};
/// A starved process would otherwise close healthy connections after its own pauses.
const STARVED_CHANNEL_TIMEOUTS: ChannelTimeouts = ChannelTimeouts {
    connect: ALLOWANCE_MAX,
    keep_alive: Some(ALLOWANCE_MAX),
};
/// A snapshot of hundreds of MiB is slow to send, but aborting it would delay the follower even more.
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(120);
/// The longest wait for a response that needs a sync. A write takes up to three syncs and may queue behind another, so
/// this allows for syncs of two seconds.
pub const SYNCED_RESPONSE_TIMEOUT: Duration = Duration::from_secs(15);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum ChannelKind {
    Replication,
    Heartbeat,
    Snapshot,
}

/// The purpose, the address and the keep-alive timeout of a channel.
type ChannelKey = (ChannelKind, String, Option<Duration>);

/// Counters of the traffic to and from other controllers.
#[derive(Debug, Default)]
pub struct TrafficStats {
    /// Appends, heartbeats, vote requests and snapshot chunks.
    pub requests: MessageCounter,
    pub responses: MessageCounter,
}

/// Counts messages of one direction.
#[derive(Debug, Default)]
pub struct MessageCounter {
    count: AtomicU64,
    bytes: AtomicU64,
}

impl MessageCounter {
    fn record(&self, payload: &[u8]) {
        self.count.fetch_add(1, Ordering::Relaxed);
        self.bytes.fetch_add(payload.len() as u64, Ordering::Relaxed);
    }

    /// Returns the message count and the total payload bytes.
    pub fn totals(&self) -> (u64, u64) {
        (
            self.count.load(Ordering::Relaxed),
            self.bytes.load(Ordering::Relaxed),
        )
    }
}

/// Creates clients for peers. Clients with the same purpose and address share a channel.
#[derive(Clone)]
pub struct RaftNetwork {
    peers: Arc<PeerRegistry>,
    snapshots: SnapshotStore,
    traffic: Arc<TrafficStats>,
    backoff: Arc<ElectionBackoff>,
    channels: Arc<Mutex<HashMap<ChannelKey, Channel>>>,
    /// The index of the first entry that may still be sent.
    pub replication_start: Arc<AtomicU64>,
}

impl RaftNetwork {
    /// Creates the network for this node.
    pub fn new(
        peers: Arc<PeerRegistry>,
        snapshots: SnapshotStore,
        traffic: Arc<TrafficStats>,
        backoff: Arc<ElectionBackoff>,
    ) -> RaftNetwork {
        RaftNetwork {
            peers,
            snapshots,
            traffic,
            backoff,
            channels: Arc::default(),
            replication_start: Arc::default(),
        }
    }

    fn connection(&self, target: u64, peer: &Peer, channel_kind: ChannelKind) -> PeerClient {
        PeerClient {
            target,
            peer: peer.clone(),
            channel_kind,
            network: self.clone(),
            stream: None,
            lease: HeartbeatLease::default(),
        }
    }

    /// Returns a channel that connects lazily and after every disconnect, resolving the name each time.
    fn channel(&self, channel_kind: ChannelKind, address: &str) -> Channel {
        let mut channels = self.channels.lock();
        let timeouts = if self.peers.pauses().allowance().is_zero() {
            CHANNEL_TIMEOUTS
        } else {
            STARVED_CHANNEL_TIMEOUTS
        };
        let dialled = || self.peers.dialer()(address, timeouts);
        channels
            .entry((channel_kind, address.to_owned(), timeouts.keep_alive))
            .or_insert_with(dialled)
            .clone()
    }
}

fn client(channel: Channel) -> QuorumClient<Channel> {
    QuorumClient::new(channel)
        .max_decoding_message_size(MESSAGE_BYTES_MAX)
        .max_encoding_message_size(MESSAGE_BYTES_MAX)
}

impl RaftNetworkFactory<TypeConfig> for RaftNetwork {
    type Network = PeerClient;

    async fn new_client(&mut self, target: u64, node: &Peer) -> PeerClient {
        self.connection(target, node, ChannelKind::Replication)
    }

    async fn new_heartbeat_client(&mut self, target: u64, node: &Peer) -> PeerClient {
        self.connection(target, node, ChannelKind::Heartbeat)
    }

    async fn new_snapshot_client(&mut self, target: u64, node: &Peer) -> PeerClient {
        self.connection(target, node, ChannelKind::Snapshot)
    }
}

/// A client for one peer and one kind of traffic.
pub struct PeerClient {
    pub(super) target: u64,
    pub(super) peer: Peer,
    channel_kind: ChannelKind,
    network: RaftNetwork,
    /// `None` before the first append and after a failure.
    pub(super) stream: Option<AppendStream>,
    pub(super) lease: HeartbeatLease,
}

pub(super) type RpcError = RPCError<TypeConfig>;

impl PeerClient {
    pub(super) fn peers(&self) -> &PeerRegistry {
        &self.network.peers
    }

    pub(super) fn is_for_heartbeats(&self) -> bool {
        self.channel_kind == ChannelKind::Heartbeat
    }

    /// Returns a client for the peer's current address. The membership identifies the intended directory.
    pub(super) fn client(&self) -> Result<QuorumClient<Channel>, RpcError> {
        let id = encoding::controller_id_of(self.target)
            .ok_or_else(|| unreachable("the quorum member is vacant"))?;
        let known = self.network.peers.address_book().address(id).cloned();
        let address = known.as_deref().unwrap_or(encoding::split_address(&self.peer).0);
        Ok(client(self.network.channel(self.channel_kind, address)))
    }

    pub(super) fn encode_request<T: Serialize>(&self, message: &T) -> Result<Addressed, RpcError> {
        let payload = postcard::to_vec(message).map_err(|error| network_error(&error))?;
        self.network.traffic.requests.record(&payload);
        Ok(self.peers().envelope(self.target, &self.peer.directory, payload))
    }

    pub(super) fn decode_response<T: DeserializeOwned>(&self, response: Answer) -> Result<T, RpcError> {
        self.network.traffic.responses.record(&response.payload);
        if let Some(reason) = response.misdirected {
            return Err(unreachable(&reason));
        }
        postcard::from_bytes(&response.payload).map_err(|error| network_error(&error))
    }

    /// Reports a failed call and converts its status.
    pub(super) fn call_failed(&self, status: &Status) -> RpcError {
        self.network.peers.report_failure(&self.target, status);
        unreachable(&status.to_string())
    }

    async fn send_snapshot(
        &self,
        vote: Vote,
        snapshot: openraft::alias::SnapshotOf<TypeConfig, SnapshotFile>,
    ) -> Result<SnapshotResponse<TypeConfig>, RpcError> {
        let mut header = encode_vote(&vote).to_vec();
        header.extend_from_slice(&encode_snapshot_meta(&snapshot.meta));
        let header = self.peers().envelope(self.target, &self.peer.directory, header);
        let (chunks, outbound) = mpsc::channel(4);
        let mut client = self.client()?;
        let first = SnapshotChunk {
            description: Some(header),
            bytes: bytes::Bytes::new(),
        };
        let sending = send_chunks(self.network.snapshots.clone(), snapshot.snapshot, first, chunks);
        let traffic = self.network.traffic.clone();
        let outbound =
            ReceiverStream::new(outbound).inspect(move |chunk| traffic.requests.record(&chunk.bytes));
        let install = client.install(outbound);
        let (sent, response) = tokio::join!(sending, install);
        let response = response.map_err(|status| self.call_failed(&status))?;
        sent.map_err(|error| network_error(&error))?;
        let response: messages::SnapshotResponse = self.decode_response(response.into_inner())?;
        Ok(response.into())
    }
}

/// Sends a file in chunks. Stops early if the receiver is gone.
async fn send_chunks(
    snapshots: SnapshotStore,
    snapshot: SnapshotFile,
    first: SnapshotChunk,
    chunks: mpsc::Sender<SnapshotChunk>,
) -> std::io::Result<()> {
    let mut at = 0;
    let mut next = Some(first);
    let disk = snapshots.disk().clone();
    let opening = move || disk.open(&snapshot.path, host::OpenMode::Read);
    let file = snapshots.blocking(opening).await?;
    while let Some(chunk) = next {
        if chunks.send(chunk).await.is_err() {
            return Ok(());
        }
        let file = file.clone();
        let reading = move || {
            let mut bytes = vec![0; SNAPSHOT_CHUNK_BYTES];
            let count = file.read_at(&mut bytes, at)?;
            bytes.truncate(count);
            Ok(bytes)
        };
        let read = snapshots.blocking(reading).await?;
        at += read.len() as u64;
        next = (!read.is_empty()).then(|| SnapshotChunk {
            description: None,
            bytes: read.into(),
        });
    }
    Ok(())
}

impl RaftNetworkV2<TypeConfig> for PeerClient {
    type SnapshotData = SnapshotFile;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<AppendResult<TypeConfig>, RpcError> {
        let start = self.network.replication_start.load(Ordering::Relaxed);
        if !self.is_for_heartbeats() && position(rpc.prev_log_id) < start {
            // Only an error makes openraft release the entries, purge them and send a snapshot.
            return Err(unreachable("the follower is too far behind, and gets a snapshot"));
        }
        let result = match self.channel_kind {
            ChannelKind::Heartbeat => self.heartbeat(&rpc, option.hard_ttl()).await,
            ChannelKind::Replication | ChannelKind::Snapshot => self.replicate(&rpc).await.map(Some),
        };
        // Another node may have the peer's old address by now.
        let response = result.inspect_err(|_| self.stream = None)?;
        let response = response.ok_or_else(|| unreachable("the heartbeat timed out"))?;
        response
            .result_of(&rpc)
            .ok_or_else(|| unreachable("the response does not match the request"))
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RpcError> {
        self.request_vote(VoteKind::Vote, &rpc, SYNCED_RESPONSE_TIMEOUT)
            .await
    }

    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RpcError> {
        if !self.network.backoff.allows_pre_vote() {
            return Err(unreachable("this controller is backing off"));
        }
        // A pre-vote needs no sync, but either side may be starved.
        self.request_vote(VoteKind::PreVote, &rpc, option.soft_ttl() + ALLOWANCE_MAX)
            .await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: openraft::alias::SnapshotOf<TypeConfig, SnapshotFile>,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        tokio::select! {
            closed = cancel => Err(StreamingError::Closed(closed)),
            sent = tokio::time::timeout(SNAPSHOT_TIMEOUT, self.send_snapshot(vote, snapshot)) => match sent {
                Ok(response) => response.map_err(StreamingError::from),
                Err(_) => Err(unreachable("the snapshot transfer timed out").into()),
            },
        }
    }

    async fn transfer_leader(
        &mut self,
        req: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, RpcError> {
        let message = self.encode_request(&messages::TransferRequest::from(req))?;
        let mut client = self.client()?;
        let response = tokio::time::timeout(option.soft_ttl(), client.transfer(message)).await;
        let response = response.map_err(|_| unreachable("the request timed out"))?;
        let response = response.map_err(|status| self.call_failed(&status))?;
        let response: messages::TransferResponse = self.decode_response(response.into_inner())?;
        Ok(response.into())
    }
}

impl PeerClient {
    async fn request_vote(
        &mut self,
        kind: VoteKind,
        rpc: &VoteRequest<TypeConfig>,
        timeout: Duration,
    ) -> Result<VoteResponse<TypeConfig>, RpcError> {
        let message = self.encode_request(&messages::VoteRequest::new(kind, rpc))?;
        let mut client = self.client()?;
        let response = tokio::time::timeout(timeout, client.vote(message)).await;
        let response = response.map_err(|_| unreachable("the request timed out"))?;
        let response = response.map_err(|status| self.call_failed(&status))?;
        let response: messages::VoteResponse = self.decode_response(response.into_inner())?;
        Ok(response.into())
    }
}

pub(super) fn unreachable(reason: &str) -> RpcError {
    RPCError::Unreachable(Unreachable::from_string(reason))
}

fn network_error(error: &impl std::fmt::Display) -> RpcError {
    RPCError::Network(NetworkError::from_string(error))
}
