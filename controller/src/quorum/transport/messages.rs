//! The Raft messages between controllers, and their conversions from and to openraft's types.
//!
//! They are encoded with postcard, which writes no names or lengths: the order of fields and variants is the format, and
//! every release must read it. So nothing here may change. A new field belongs in the gRPC envelope.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use openraft::errors::NodeNotFound;
use openraft::raft;
use openraft::{EntryPayload, Membership};
use serde::{Deserialize, Serialize};

use crate::quorum::types::{self, CommittedLeader, Peer, Proposal, TypeConfig};

/// A term, its candidate, and whether a majority elected that candidate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vote {
    term: u64,
    /// Always true.
    has_candidate: bool,
    voted_for: u64,
    is_committed: bool,
}

impl From<types::Vote> for Vote {
    fn from(vote: types::Vote) -> Vote {
        Vote {
            term: vote.leader_id.term,
            has_candidate: true,
            voted_for: vote.leader_id.voted_for,
            is_committed: vote.committed,
        }
    }
}

impl From<Vote> for types::Vote {
    fn from(vote: Vote) -> types::Vote {
        if vote.is_committed {
            types::Vote::new_committed(vote.term, vote.voted_for)
        } else {
            types::Vote::new(vote.term, vote.voted_for)
        }
    }
}

/// The term and index of a log entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogId {
    term: u64,
    index: u64,
}

impl From<types::LogId> for LogId {
    fn from(id: types::LogId) -> LogId {
        LogId {
            term: id.leader_id.term,
            index: id.index,
        }
    }
}

impl From<LogId> for types::LogId {
    fn from(id: LogId) -> types::LogId {
        types::LogId::new(CommittedLeader::new(id.term), id.index)
    }
}

#[derive(Debug, Serialize, Deserialize)]
struct Entry {
    log_id: LogId,
    payload: Payload,
}

#[derive(Debug, Serialize, Deserialize)]
enum Payload {
    Blank,
    Batch(Bytes),
    Membership {
        /// Two sets during a change of voters, otherwise one.
        voter_sets: Vec<BTreeSet<u64>>,
        members: BTreeMap<u64, Peer>,
    },
}

impl From<&types::Entry> for Entry {
    fn from(entry: &types::Entry) -> Entry {
        let payload = match &entry.payload {
            EntryPayload::Blank => Payload::Blank,
            EntryPayload::Normal(proposal) => Payload::Batch(proposal.0.clone()),
            EntryPayload::Membership(membership) => Payload::Membership {
                voter_sets: membership.get_joint_config().clone(),
                members: membership.nodes().map(|(id, peer)| (*id, peer.clone())).collect(),
            },
        };
        Entry {
            log_id: entry.log_id.into(),
            payload,
        }
    }
}

impl Entry {
    fn into_raft(self) -> Result<types::Entry, NodeNotFound<u64>> {
        let payload = match self.payload {
            Payload::Blank => EntryPayload::Blank,
            Payload::Batch(batch) => EntryPayload::Normal(Proposal(batch)),
            Payload::Membership { voter_sets, members } => {
                EntryPayload::Membership(Membership::new(voter_sets, members)?)
            }
        };
        Ok(types::Entry {
            log_id: self.log_id.into(),
            payload,
        })
    }
}

/// A leader's entries, or its heartbeat.
#[derive(Debug, Serialize, Deserialize)]
pub struct AppendRequest {
    vote: Vote,
    prev_log_id: Option<LogId>,
    entries: Vec<Entry>,
    leader_commit: Option<LogId>,
}

impl From<&raft::AppendEntriesRequest<TypeConfig>> for AppendRequest {
    fn from(request: &raft::AppendEntriesRequest<TypeConfig>) -> AppendRequest {
        AppendRequest {
            vote: request.vote.into(),
            prev_log_id: request.prev_log_id.map(Into::into),
            entries: request.entries.iter().map(Into::into).collect(),
            leader_commit: request.leader_commit.map(Into::into),
        }
    }
}

impl TryFrom<AppendRequest> for raft::AppendEntriesRequest<TypeConfig> {
    type Error = NodeNotFound<u64>;

    fn try_from(request: AppendRequest) -> Result<Self, Self::Error> {
        let entries = request.entries.into_iter().map(Entry::into_raft);
        Ok(raft::AppendEntriesRequest {
            vote: request.vote.into(),
            prev_log_id: request.prev_log_id.map(Into::into),
            entries: entries.collect::<Result<_, _>>()?,
            leader_commit: request.leader_commit.map(Into::into),
        })
    }
}

/// A follower's response to an [`AppendRequest`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AppendResponse {
    /// The follower has synced all entries of the request.
    Success,
    /// No release sends this. It keeps the numbers of the later variants.
    Reserved,
    /// The follower lacks the entry before those of the request.
    Conflict,
    HigherVote(Vote),
}

impl From<raft::AppendResult<TypeConfig>> for AppendResponse {
    fn from(result: raft::AppendResult<TypeConfig>) -> AppendResponse {
        match result {
            Ok(_) => AppendResponse::Success,
            // Without the hint, the leader finds the last common entry by binary search.
            Err(raft::AppendError::Conflict { log_id: _, hint: _ }) => AppendResponse::Conflict,
            Err(raft::AppendError::HigherVote(vote)) => AppendResponse::HigherVote(vote.into()),
        }
    }
}

impl AppendResponse {
    /// Returns the result of `request`, or `None` if this is no valid response to it.
    pub fn result_of(
        self,
        request: &raft::AppendEntriesRequest<TypeConfig>,
    ) -> Option<raft::AppendResult<TypeConfig>> {
        match self {
            AppendResponse::Success => Some(Ok(request.last_log_id())),
            AppendResponse::Reserved => None,
            AppendResponse::Conflict => Some(Err(raft::AppendError::Conflict {
                log_id: request.prev_log_id?,
                hint: None,
            })),
            AppendResponse::HigherVote(vote) => Some(Err(raft::AppendError::HigherVote(vote.into()))),
        }
    }
}

/// What a [`VoteRequest`] asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum VoteKind {
    Vote,
    /// Asks whether the vote would be granted, and changes no state.
    PreVote,
}

/// A candidate's request.
#[derive(Debug, Serialize, Deserialize)]
pub struct VoteRequest {
    pub kind: VoteKind,
    vote: Vote,
    last_log_id: Option<LogId>,
    /// The leader of the preceding term has asked the candidate to take over.
    is_transfer: bool,
}

impl VoteRequest {
    /// Converts openraft's request.
    pub fn new(kind: VoteKind, request: &raft::VoteRequest<TypeConfig>) -> VoteRequest {
        VoteRequest {
            kind,
            vote: request.vote.into(),
            last_log_id: request.last_log_id.map(Into::into),
            is_transfer: request.leadership_transfer_from.is_some(),
        }
    }

    /// Returns the request for a voter whose own vote is `own_vote`.
    ///
    /// A transfer ends only the lease of the leader that asked for it. Its target stands in the term after that leader's, and
    /// a term has one leader. So for a voter that follows a leader of any other term, this is an ordinary election.
    pub fn for_voter(&self, own_vote: Option<types::Vote>) -> raft::VoteRequest<TypeConfig> {
        let is_preceding_leader =
            |own: &types::Vote| own.committed && Some(own.leader_id.term) == self.vote.term.checked_sub(1);
        raft::VoteRequest {
            vote: self.vote.into(),
            last_log_id: self.last_log_id.map(Into::into),
            leadership_transfer_from: own_vote.filter(|own| self.is_transfer && is_preceding_leader(own)),
        }
    }
}

/// A voter's response to a [`VoteRequest`].
#[derive(Debug, Serialize, Deserialize)]
pub struct VoteResponse {
    vote: Vote,
    is_granted: bool,
    last_log_id: Option<LogId>,
}

impl From<raft::VoteResponse<TypeConfig>> for VoteResponse {
    fn from(response: raft::VoteResponse<TypeConfig>) -> VoteResponse {
        VoteResponse {
            vote: response.vote.into(),
            is_granted: response.vote_granted,
            last_log_id: response.last_log_id.map(Into::into),
        }
    }
}

impl From<VoteResponse> for raft::VoteResponse<TypeConfig> {
    fn from(response: VoteResponse) -> Self {
        raft::VoteResponse {
            vote: response.vote.into(),
            vote_granted: response.is_granted,
            last_log_id: response.last_log_id.map(Into::into),
        }
    }
}

/// A leader's request that `target` takes over. All voters get it.
#[derive(Debug, Serialize, Deserialize)]
pub struct TransferRequest {
    leader: Vote,
    target: u64,
    last_log_id: Option<LogId>,
}

impl From<raft::TransferLeaderRequest<TypeConfig>> for TransferRequest {
    fn from(request: raft::TransferLeaderRequest<TypeConfig>) -> TransferRequest {
        TransferRequest {
            leader: Vote::from(*request.from_leader()),
            target: *request.to_node_id(),
            last_log_id: request.last_log_id().copied().map(Into::into),
        }
    }
}

impl From<TransferRequest> for raft::TransferLeaderRequest<TypeConfig> {
    fn from(request: TransferRequest) -> Self {
        let last_log_id = request.last_log_id.map(Into::into);
        raft::TransferLeaderRequest::new(request.leader.into(), request.target, last_log_id)
    }
}

/// The response to a [`TransferRequest`].
#[derive(Debug, Serialize, Deserialize)]
pub enum TransferResponse {
    Accepted,
    Rejected(TransferRejection),
}

/// The reason why the target of a transfer does not take over.
#[derive(Debug, Serialize, Deserialize)]
pub enum TransferRejection {
    VoteChanged {
        expected: Vote,
        actual: Vote,
    },
    LogNotFlushed {
        expected: Option<LogId>,
        actual: Option<LogId>,
    },
}

impl From<raft::TransferLeaderResponse<TypeConfig>> for TransferResponse {
    fn from(response: raft::TransferLeaderResponse<TypeConfig>) -> TransferResponse {
        match response {
            Ok(()) => TransferResponse::Accepted,
            Err(raft::TransferLeaderError::VoteChanged { expected, actual }) => {
                TransferResponse::Rejected(TransferRejection::VoteChanged {
                    expected: expected.into(),
                    actual: actual.into(),
                })
            }
            Err(raft::TransferLeaderError::LogNotFlushed { expected, actual }) => {
                TransferResponse::Rejected(TransferRejection::LogNotFlushed {
                    expected: expected.map(Into::into),
                    actual: actual.map(Into::into),
                })
            }
        }
    }
}

impl From<TransferResponse> for raft::TransferLeaderResponse<TypeConfig> {
    fn from(response: TransferResponse) -> Self {
        match response {
            TransferResponse::Accepted => Ok(()),
            TransferResponse::Rejected(TransferRejection::VoteChanged { expected, actual }) => {
                Err(raft::TransferLeaderError::VoteChanged {
                    expected: expected.into(),
                    actual: actual.into(),
                })
            }
            TransferResponse::Rejected(TransferRejection::LogNotFlushed { expected, actual }) => {
                Err(raft::TransferLeaderError::LogNotFlushed {
                    expected: expected.map(Into::into),
                    actual: actual.map(Into::into),
                })
            }
        }
    }
}

/// A follower's response to a snapshot. The follower has the snapshot's entries if the vote is the leader's.
#[derive(Debug, Serialize, Deserialize)]
pub struct SnapshotResponse {
    vote: Vote,
}

impl From<raft::SnapshotResponse<TypeConfig>> for SnapshotResponse {
    fn from(response: raft::SnapshotResponse<TypeConfig>) -> SnapshotResponse {
        SnapshotResponse {
            vote: response.vote.into(),
        }
    }
}

impl From<SnapshotResponse> for raft::SnapshotResponse<TypeConfig> {
    fn from(response: SnapshotResponse) -> Self {
        raft::SnapshotResponse::new(response.vote.into())
    }
}
