//! The consensus library's messages to other controllers, over gRPC.
//!
//! Replication, heartbeats and snapshots have a connection each, so that a large message never delays a small one.
//! Names are resolved at every dial, and failing to resolve is one more way of being unreachable. Must not retry: the
//! library does.

use std::collections::HashMap;
use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures::StreamExt;
use millrace_proto::v1::quorum_client::QuorumClient;
use millrace_proto::v1::{Acknowledged, Addressed, Answer, SnapshotChunk};
use net::ChannelTimeouts;
use openraft::OptionalSend;
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{RPCOption, RaftNetworkFactory, RaftNetworkV2};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, SnapshotResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use parking_lot::Mutex;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;
use tonic::transport::Channel;

use super::addressing::Addressing;
use super::append_stream::AppendStream;
use super::seating;
use super::snapshots::{SnapshotFile, Snapshots};
use super::types::{Peer, TypeConfig, Vote, encode_snapshot_meta, encode_vote, position};

/// Largest message taken: a batch is at most 4 MiB.
pub const MESSAGE_BYTES_MAX: usize = 8 * 1024 * 1024;
const SNAPSHOT_PIECE_BYTES: usize = 256 * 1024;
/// A follower has taken an append by then, or does not keep up.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(500);
const PATIENCE: ChannelTimeouts = ChannelTimeouts {
    connect: Duration::from_millis(500),
    keep_alive: Some(Duration::from_secs(1)),
};
/// A snapshot of hundreds of MiB takes a while; a follower without any would wait longer.
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(120);

/// Marks what a `Vote` message carries, in its first byte.
pub const REAL_VOTE: u8 = 0;
/// A question whether a vote would be given; it changes nothing.
pub const PRE_VOTE: u8 = 1;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Purpose {
    Replication,
    Heartbeat,
    Snapshot,
}

/// What went to other controllers, and what came back.
#[derive(Debug, Default)]
pub struct Traffic {
    /// Appends, heartbeats, questions for votes, pieces of snapshots.
    pub requests: Messages,
    /// Their answers.
    pub responses: Messages,
}

/// Counts messages of one direction.
#[derive(Debug, Default)]
pub struct Messages {
    count: AtomicU64,
    bytes: AtomicU64,
}

impl Messages {
    fn note(&self, payload: &[u8]) {
        self.count.fetch_add(1, Ordering::Relaxed);
        self.bytes.fetch_add(payload.len() as u64, Ordering::Relaxed);
    }

    /// How many there were, and the bytes of their payloads.
    pub fn so_far(&self) -> (u64, u64) {
        (
            self.count.load(Ordering::Relaxed),
            self.bytes.load(Ordering::Relaxed),
        )
    }
}

/// Makes connections to peers; those with one purpose to one address share a channel.
#[derive(Clone)]
pub struct Network {
    addressing: Arc<Addressing>,
    snapshots: Snapshots,
    traffic: Arc<Traffic>,
    channels: Arc<Mutex<HashMap<(Purpose, String), Channel>>>,
}

impl Network {
    /// A network in the name of this node.
    pub fn new(addressing: Arc<Addressing>, snapshots: Snapshots, traffic: Arc<Traffic>) -> Network {
        Network {
            addressing,
            snapshots,
            traffic,
            channels: Arc::default(),
        }
    }

    fn connection(&self, target: u64, peer: &Peer, purpose: Purpose) -> Connection {
        Connection {
            target,
            peer: peer.clone(),
            purpose,
            network: self.clone(),
            stream: None,
        }
    }

    /// A channel that dials when it is used and again after every loss, resolving the name each time.
    fn channel(&self, purpose: Purpose, address: &str) -> Channel {
        let mut channels = self.channels.lock();
        let dialled = || self.addressing.dial()(address, PATIENCE);
        channels
            .entry((purpose, address.to_owned()))
            .or_insert_with(dialled)
            .clone()
    }
}

fn client(channel: Channel) -> QuorumClient<Channel> {
    QuorumClient::new(channel)
        .max_decoding_message_size(MESSAGE_BYTES_MAX)
        .max_encoding_message_size(MESSAGE_BYTES_MAX)
}

impl RaftNetworkFactory<TypeConfig> for Network {
    type Network = Connection;

    async fn new_client(&mut self, target: u64, node: &Peer) -> Connection {
        self.connection(target, node, Purpose::Replication)
    }

    async fn new_heartbeat_client(&mut self, target: u64, node: &Peer) -> Connection {
        self.connection(target, node, Purpose::Heartbeat)
    }

    async fn new_snapshot_client(&mut self, target: u64, node: &Peer) -> Connection {
        self.connection(target, node, Purpose::Snapshot)
    }
}

/// One peer, for one purpose.
pub struct Connection {
    target: u64,
    peer: Peer,
    purpose: Purpose,
    network: Network,
    /// None until something is to be appended, and after a failure.
    stream: Option<AppendStream>,
}

type Failure = RPCError<TypeConfig>;

impl Connection {
    /// To where the peer is now; the membership knows which disk is meant.
    fn client(&self) -> Result<QuorumClient<Channel>, Failure> {
        let id = seating::occupant(self.target).ok_or_else(|| unreachable("its seat is vacant"))?;
        let known = self.network.addressing.whereabouts().address(id).cloned();
        let address = known.as_deref().unwrap_or(seating::unmarked(&self.peer).0);
        Ok(client(self.network.channel(self.purpose, address)))
    }

    fn addressed<T: Serialize>(&self, tag: Option<u8>, message: &T) -> Result<Addressed, Failure> {
        let mut payload: Vec<u8> = tag.into_iter().collect();
        payload.extend(postcard::to_allocvec(message).map_err(|error| broken(&error))?);
        self.network.traffic.requests.note(&payload);
        Ok(self
            .network
            .addressing
            .address(self.target, &self.peer.directory, payload))
    }

    fn payload<T: DeserializeOwned>(&self, answer: Answer) -> Result<T, Failure> {
        self.network.traffic.responses.note(&answer.payload);
        if let Some(why) = answer.misdirected {
            return Err(unreachable(&why));
        }
        postcard::from_bytes(&answer.payload).map_err(|error| broken(&error))
    }

    /// A call came to nothing.
    fn lost(&self, status: &Status) -> Failure {
        self.network.addressing.note_lost(&self.target, status);
        unreachable(&status.to_string())
    }

    async fn append(&mut self, rpc: &AppendEntriesRequest<TypeConfig>) -> Result<Answer, Failure> {
        let stream = match self.stream.take() {
            Some(open) => open,
            None => AppendStream::open(self.client()?),
        };
        let message = self.addressed(None, rpc)?;
        let stream = self.stream.insert(stream);
        // The library's own limit, one heartbeat, would cut off a large message to a loaded machine for ever.
        let asked = tokio::time::timeout(ANSWER_TIMEOUT, stream.ask(message)).await;
        let asked = asked.unwrap_or_else(|_| Err(Status::deadline_exceeded("no answer in time")));
        asked.map_err(|status| {
            self.stream = None;
            self.lost(&status)
        })
    }

    async fn send_snapshot(
        &self,
        vote: Vote,
        snapshot: openraft::alias::SnapshotOf<TypeConfig, SnapshotFile>,
    ) -> Result<SnapshotResponse<TypeConfig>, Failure> {
        let mut description = encode_vote(&vote).to_vec();
        description.extend_from_slice(&encode_snapshot_meta(&snapshot.meta));
        let description = self
            .network
            .addressing
            .address(self.target, &self.peer.directory, description);
        let (pieces, outbound) = mpsc::channel(4);
        let mut client = self.client()?;
        let first = SnapshotChunk {
            description: Some(description),
            bytes: bytes::Bytes::new(),
        };
        let sending = send_pieces(self.network.snapshots.clone(), snapshot.snapshot, first, pieces);
        let traffic = self.network.traffic.clone();
        let outbound =
            ReceiverStream::new(outbound).inspect(move |piece| traffic.requests.note(&piece.bytes));
        let answering = client.install(outbound);
        let (sent, answer) = tokio::join!(sending, answering);
        let answer = answer.map_err(|status| self.lost(&status))?;
        sent.map_err(|error| broken(&error))?;
        self.payload(answer.into_inner())
    }
}

/// Sends a file in pieces; ends early when the receiver has gone.
async fn send_pieces(
    snapshots: Snapshots,
    snapshot: SnapshotFile,
    first: SnapshotChunk,
    pieces: mpsc::Sender<SnapshotChunk>,
) -> std::io::Result<()> {
    let mut at = 0;
    let mut next = Some(first);
    let disk = snapshots.disk().clone();
    let opening = move || disk.open(&snapshot.path, host::OpenMode::Read);
    let file = snapshots.blocking(opening).await?;
    while let Some(piece) = next {
        if pieces.send(piece).await.is_err() {
            return Ok(());
        }
        let file = file.clone();
        let reading = move || {
            let mut bytes = vec![0; SNAPSHOT_PIECE_BYTES];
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

impl RaftNetworkV2<TypeConfig> for Connection {
    type SnapshotData = SnapshotFile;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Result<AppendEntriesResponse<TypeConfig>, Failure> {
        let answer = self.append(&rpc).await?;
        // Somebody else may have its old address by now.
        let answered = self.payload(answer).inspect_err(|_| self.stream = None)?;
        self.note_acknowledged(&rpc, &answered);
        Ok(answered)
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, Failure> {
        self.ask_for_vote(REAL_VOTE, &rpc, &option).await
    }

    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, Failure> {
        self.ask_for_vote(PRE_VOTE, &rpc, &option).await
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
                Ok(answered) => answered.map_err(StreamingError::from),
                Err(_) => Err(unreachable("the snapshot was not taken in time").into()),
            },
        }
    }

    async fn transfer_leader(
        &mut self,
        req: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, Failure> {
        let message = self.addressed(None, &req)?;
        let mut client = self.client()?;
        let answer = tokio::time::timeout(option.soft_ttl(), client.transfer(message)).await;
        let answer = answer.map_err(|_| unreachable("no answer in time"))?;
        let answer = answer.map_err(|status| self.lost(&status))?;
        self.payload(answer.into_inner())
    }
}

impl Connection {
    /// Remembers what the target now holds for good.
    fn note_acknowledged(
        &self,
        rpc: &AppendEntriesRequest<TypeConfig>,
        answered: &AppendEntriesResponse<TypeConfig>,
    ) {
        let sent = rpc.entries.last().map(|entry| entry.log_id).or(rpc.prev_log_id);
        let matched = match answered {
            AppendEntriesResponse::Success => sent,
            AppendEntriesResponse::PartialSuccess(matched) => *matched,
            AppendEntriesResponse::Conflict | AppendEntriesResponse::HigherVote(_) => None,
        };
        if matched.is_some() {
            let log_end = position(matched);
            let acknowledged = Acknowledged {
                term: rpc.vote.leader_id.term,
                log_end,
                committed_end: log_end.min(position(rpc.leader_commit)),
            };
            self.network
                .addressing
                .note_acknowledged(self.target, &self.peer.directory, acknowledged);
        }
    }

    async fn ask_for_vote(
        &mut self,
        kind: u8,
        rpc: &VoteRequest<TypeConfig>,
        option: &RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, Failure> {
        let message = self.addressed(Some(kind), rpc)?;
        let mut client = self.client()?;
        let answer = tokio::time::timeout(option.soft_ttl(), client.vote(message)).await;
        let answer = answer.map_err(|_| unreachable("no answer in time"))?;
        let answer = answer.map_err(|status| self.lost(&status))?;
        self.payload(answer.into_inner())
    }
}

fn unreachable(why: &str) -> Failure {
    RPCError::Unreachable(Unreachable::from_string(why))
}

fn broken(error: &impl std::fmt::Display) -> Failure {
    RPCError::Network(NetworkError::from_string(error))
}
