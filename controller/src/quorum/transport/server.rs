//! Handles requests from other controllers: the server side of `transport::client`.
//!
//! Every message's envelope is checked first. This module must not decide anything: openraft does.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use futures::TryFutureExt;
use futures::stream::{BoxStream, StreamExt};
use grpc::v1;
use grpc::v1::quorum_server::{Quorum as QuorumRpc, QuorumServer};
use host::OpenMode;
use openraft::Snapshot;
use openraft::raft::{AppendEntriesRequest, VoteRequest};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tonic::{Request, Response, Status, Streaming};

use super::append_stream::IN_FLIGHT_MAX;
use super::client::MESSAGE_BYTES_MAX;
use super::heartbeat_lease::wire_millis;
use super::messages::{self, VoteKind};
use crate::caller_identity::CallerIdentity;
use crate::quorum::raft_node::RaftNode;
use crate::quorum::storage::snapshots::SnapshotFile;
use crate::quorum::types::{SnapshotMeta, TypeConfig, Vote, corrupt_data, decode_snapshot_meta, decode_vote};

const VOTE_BYTES: usize = 17;

/// Returns the gRPC server for other controllers.
pub fn server(quorum: Arc<RaftNode>) -> QuorumServer<QuorumService> {
    QuorumServer::new(QuorumService {
        quorum,
        installs: AtomicU64::new(0),
    })
    .max_decoding_message_size(MESSAGE_BYTES_MAX)
    .max_encoding_message_size(MESSAGE_BYTES_MAX)
}

/// The gRPC service for other controllers.
pub struct QuorumService {
    quorum: Arc<RaftNode>,
    /// Numbers incoming snapshots, so that two never share a file.
    installs: AtomicU64,
}

/// Decodes a message for this node, or returns the response that rejects it.
fn decode_request<T: DeserializeOwned>(
    quorum: &RaftNode,
    caller: &CallerIdentity,
    message: &v1::Addressed,
) -> Result<T, v1::Answer> {
    verify_envelope(quorum, caller, message).map_err(|reason| misdirected(&reason))?;
    postcard::from_bytes(&message.payload).map_err(|error| undecodable(&error))
}

fn undecodable(error: &impl std::fmt::Display) -> v1::Answer {
    misdirected(&format!("cannot decode the message: {error}"))
}

fn verify_envelope(
    quorum: &RaftNode,
    caller: &CallerIdentity,
    message: &v1::Addressed,
) -> Result<(), String> {
    quorum.peers.verify_sender(caller, message.sender)?;
    if quorum.store.is_uninitialized()
        && let Some(reason) = quorum.peers.cluster_choice().rejection_reason(message)
    {
        return Err(reason);
    }
    if let Some(reason) = quorum.peers.rejection_reason(message) {
        return Err(reason);
    }
    quorum.vote_guard.check_message(message)
}

fn misdirected(reason: &str) -> v1::Answer {
    v1::Answer {
        misdirected: Some(reason.to_owned()),
        ..v1::Answer::default()
    }
}

/// Runs a call on the Raft core and encodes its response, unless this node is stopping.
async fn respond<T, E>(
    quorum: &RaftNode,
    call: impl Future<Output = Result<T, E>>,
) -> Result<v1::Answer, Status>
where
    T: Serialize,
    E: std::fmt::Display,
{
    let Some(_running) = quorum.running_guard().await else {
        return Err(Status::unavailable("this controller is stopping"));
    };
    let value = call
        .await
        .map_err(|error| Status::unavailable(error.to_string()))?;
    let payload = postcard::to_vec(&value).map_err(|error| Status::internal(error.to_string()))?;
    Ok(v1::Answer {
        payload: payload.into(),
        ..v1::Answer::default()
    })
}

async fn handle_append(
    quorum: &RaftNode,
    caller: &CallerIdentity,
    message: &v1::Addressed,
) -> Result<v1::Answer, Status> {
    let decoded = decode_request::<messages::AppendRequest>(quorum, caller, message)
        .and_then(|request| AppendEntriesRequest::try_from(request).map_err(|error| undecodable(&error)));
    let request = match decoded {
        Ok(request) => request,
        Err(rejection) => return Ok(rejection),
    };
    let extension = quorum.extend_lease(message, &request);
    Ok(v1::Answer {
        lease_extension_ms: wire_millis(extension),
        ..respond(quorum, quorum.append(message, request)).await?
    })
}

/// Returns the reason why a vote request must not reach openraft now, if there is one.
fn vote_withheld(quorum: &RaftNode, rpc: &VoteRequest<TypeConfig>, kind: VoteKind) -> Option<&'static str> {
    if rpc.leadership_transfer_from.is_some() {
        // The target of a transfer has everything that the old leader had, and that leader released its lease.
        None
    } else if !quorum.may_vote_for(rpc.last_log_id) {
        Some(
            "this controller has just started and cannot vote until it knows whether another controller has a newer log",
        )
    } else if quorum.backoff.is_lease_extended() {
        Some("this controller has extended its leader's lease")
    } else if kind == VoteKind::PreVote && !quorum.backoff.allows_pre_vote() {
        Some("this controller is waiting for a leader's first message")
    } else {
        None
    }
}

#[tonic::async_trait]
impl QuorumRpc for QuorumService {
    type AppendStream = BoxStream<'static, Result<v1::Answer, Status>>;

    /// Passes messages to the core as they arrive, and responds in order. A heartbeat must not wait for earlier entries
    /// to be synced, or a slow disk would look like a failed leader.
    async fn append(
        &self,
        request: Request<Streaming<v1::Addressed>>,
    ) -> Result<Response<Self::AppendStream>, Status> {
        let quorum = self.quorum.clone();
        let caller = CallerIdentity::from_request(&request);
        let responses = request.into_inner().map(move |message| {
            let quorum = quorum.clone();
            let caller = caller.clone();
            async move { handle_append(&quorum, &caller, &message?).await }
        });
        Ok(Response::new(responses.buffered(IN_FLIGHT_MAX).boxed()))
    }

    async fn vote(&self, request: Request<v1::Addressed>) -> Result<Response<v1::Answer>, Status> {
        let caller = CallerIdentity::from_request(&request);
        let message = request.into_inner();
        let quorum = &self.quorum;
        let request = match decode_request::<messages::VoteRequest>(quorum, &caller, &message) {
            Ok(request) => request,
            Err(rejection) => return Ok(Response::new(rejection)),
        };
        let rpc = request.for_voter(quorum.store.vote());
        if let Some(reason) = vote_withheld(quorum, &rpc, request.kind) {
            return Err(Status::unavailable(reason));
        }
        let voting = async {
            match request.kind {
                VoteKind::Vote => quorum.raft.vote(rpc).await,
                VoteKind::PreVote => quorum.raft.pre_vote(rpc).await,
            }
        };
        let response = respond(quorum, voting.map_ok(messages::VoteResponse::from)).await?;
        Ok(Response::new(response))
    }

    async fn transfer(&self, request: Request<v1::Addressed>) -> Result<Response<v1::Answer>, Status> {
        let caller = CallerIdentity::from_request(&request);
        let message = request.into_inner();
        let request = match decode_request::<messages::TransferRequest>(&self.quorum, &caller, &message) {
            Ok(request) => request,
            Err(rejection) => return Ok(Response::new(rejection)),
        };
        let handling = self.quorum.raft.handle_transfer_leader(request.into());
        let response = respond(&self.quorum, handling.map_ok(messages::TransferResponse::from)).await?;
        Ok(Response::new(response))
    }

    async fn install(
        &self,
        request: Request<Streaming<v1::SnapshotChunk>>,
    ) -> Result<Response<v1::Answer>, Status> {
        let caller = CallerIdentity::from_request(&request);
        let mut chunks = request.into_inner();
        let first = chunks.message().await?;
        let Some(description) = first.and_then(|chunk| chunk.description) else {
            return Err(Status::invalid_argument("the snapshot stream has no header"));
        };
        if let Err(reason) = verify_envelope(&self.quorum, &caller, &description) {
            return Ok(Response::new(misdirected(&reason)));
        }
        let invalid = |error: io::Error| Status::invalid_argument(error.to_string());
        if description.payload.len() < VOTE_BYTES {
            return Err(Status::invalid_argument("the snapshot header has no vote"));
        }
        let vote = decode_vote(&description.payload.slice(..VOTE_BYTES)).map_err(invalid)?;
        let meta = decode_snapshot_meta(&description.payload.slice(VOTE_BYTES..)).map_err(invalid)?;
        let number = self.installs.fetch_add(1, Ordering::Relaxed);
        let path = self
            .quorum
            .snapshots
            .temp_path(&format!("{}-{number}", description.sender));
        let installed = self.install_from(chunks, vote, meta, path.clone()).await;
        // A file that was not installed must not fill the disk.
        let snapshots = self.quorum.snapshots.clone();
        if let Err(fault) = self
            .quorum
            .snapshots
            .blocking(move || snapshots.discard(&path))
            .await
        {
            tracing::warn!(%fault, "cannot delete the temporary file of a snapshot that was not installed");
        }
        installed.map(Response::new)
    }

    async fn probe(&self, request: Request<v1::ProbeRequest>) -> Result<Response<v1::ProbeReply>, Status> {
        let caller = CallerIdentity::from_request(&request);
        let requested = request.into_inner();
        let peers = &self.quorum.peers;
        if caller.verify_controller(requested.sender).is_ok()
            && peers
                .foreign_reason(&requested.cluster_id, &requested.founding)
                .is_none()
        {
            self.quorum.record_prober(&requested);
        }
        let rejection = peers.verify_sender(&caller, requested.sender);
        rejection.map_err(Status::permission_denied)?;
        Ok(Response::new(self.quorum.handle_probe(&requested).await))
    }

    async fn recover(
        &self,
        request: Request<v1::RecoverRequest>,
    ) -> Result<Response<v1::RecoverReply>, Status> {
        let wall_time_ms = host::Clock::wall(&host::OsClock::new()).0;
        let recovered = self.quorum.recover(request.get_ref().execute, wall_time_ms).await;
        recovered.map(Response::new).map_err(Status::failed_precondition)
    }
}

impl QuorumService {
    async fn install_from(
        &self,
        chunks: Streaming<v1::SnapshotChunk>,
        vote: Vote,
        meta: SnapshotMeta,
        path: PathBuf,
    ) -> Result<v1::Answer, Status> {
        let snapshot = self.receive_snapshot(chunks, &meta, path).await?;
        let snapshot = Snapshot { meta, snapshot };
        let installing = self.quorum.raft.install_full_snapshot(vote, snapshot);
        respond(&self.quorum, installing.map_ok(messages::SnapshotResponse::from)).await
    }

    /// Writes the chunks of a snapshot to a synced file. A snapshot that is incomplete or does not match its header is
    /// rejected here, because openraft would treat it as a fault of the local disk.
    async fn receive_snapshot(
        &self,
        mut chunks: Streaming<v1::SnapshotChunk>,
        meta: &SnapshotMeta,
        path: PathBuf,
    ) -> Result<SnapshotFile, Status> {
        let failed = |error: io::Error| Status::unavailable(error.to_string());
        let snapshots = &self.quorum.snapshots;
        let disk = snapshots.disk().clone();
        let file_path = path.clone();
        let opening = move || {
            let file = disk.open(&file_path, OpenMode::CreateOrWrite)?;
            file.set_len(0)?;
            Ok(file)
        };
        let file = snapshots.blocking(opening).await.map_err(failed)?;
        let mut at = 0;
        while let Some(chunk) = chunks.message().await? {
            let file = file.clone();
            let bytes = chunk.bytes;
            let begin = at;
            at += bytes.len() as u64;
            let writing = move || file.write_at(&bytes, begin);
            snapshots.blocking(writing).await.map_err(failed)?;
        }
        let reader = snapshots.clone();
        let received = path.clone();
        let announced = meta.last_log_id;
        let checking = move || {
            file.sync_data()?;
            let (actual, _) = reader.read(&received)?;
            if actual.last_log_id != announced {
                return Err(corrupt_data("the received snapshot does not match its header"));
            }
            Ok(())
        };
        snapshots.blocking(checking).await.map_err(failed)?;
        Ok(SnapshotFile { path })
    }
}
