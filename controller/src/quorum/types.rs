//! The type parameters for openraft, and the stable encoding of log entries and votes.
//!
//! The on-disk format is encoded by hand here, so that a new version of openraft cannot change it. This module must not
//! interpret a proposal.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::io;

use bytes::{BufMut, Bytes, BytesMut};
use ids::ControllerId;
use openraft::entry::RaftEntry;
use openraft::impls::leader_id_std;
use openraft::{EntryPayload, Membership, ServerState};
use openraft_rt::deterministic_rng::DeterministicRng;
use serde::{Deserialize, Serialize};

use super::runtime::AbortOnPanicRuntime;

openraft::declare_raft_types!(
    /// The type configuration for openraft.
    pub TypeConfig:
        D = Proposal,
        R = (),
        NodeId = u64,
        Node = Peer,
        Term = u64,
        LeaderId = leader_id_std::LeaderId<Self::Term, Self::NodeId>,
        AsyncRuntime = Runtime,
);

/// The runtime for openraft's tasks. Its randomness, mainly election timeouts, comes from a given seed, so openraft
/// must be started inside [`Runtime::scope`].
pub type Runtime = DeterministicRng<AbortOnPanicRuntime>;

/// An instant on openraft's clock, which simulations control.
pub type RaftInstant = openraft::alias::InstantOf<TypeConfig>;
/// The term and index of a log entry.
pub type LogId = openraft::alias::LogIdOf<TypeConfig>;
/// A Raft vote.
pub type Vote = openraft::alias::VoteOf<TypeConfig>;
/// A Raft log entry.
pub type Entry = openraft::alias::EntryOf<TypeConfig>;
/// A membership with the ID of its log entry.
pub type StoredMembership = openraft::alias::StoredMembershipOf<TypeConfig>;
/// The last log ID and the membership that a snapshot covers.
pub type SnapshotMeta = openraft::alias::SnapshotMetaOf<TypeConfig>;
/// The state that openraft reports about a node.
pub type RaftMetrics = openraft::RaftMetrics<TypeConfig>;
/// The leader ID in a log ID, which is its term.
pub type CommittedLeader = openraft::alias::CommittedLeaderIdOf<TypeConfig>;

/// Returns the log position after an entry: the number of entries up to and including it. The empty log is 0.
pub fn position(id: Option<LogId>) -> u64 {
    id.map_or(0, |id| id.index + 1)
}

/// Returns the log position after this member's last entry.
pub fn log_end(raft_metrics: &RaftMetrics) -> u64 {
    raft_metrics.last_log_index.map_or(0, |index| index + 1)
}

/// Returns true if this member leads with the votes of a majority.
pub fn is_leader(raft_metrics: &RaftMetrics) -> bool {
    raft_metrics.state == ServerState::Leader && raft_metrics.vote.committed
}

/// Converts a controller ID to an openraft node ID.
pub fn raft_id(id: ControllerId) -> u64 {
    u64::try_from(id.0).expect("node.id must not be negative")
}

/// Converts an openraft node ID to its form in gRPC messages.
pub fn wire_id(id: u64) -> i32 {
    i32::try_from(id).unwrap_or(i32::MAX)
}

/// One encoded metadata batch, opaque to the quorum.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Proposal(pub Bytes);

impl fmt::Display for Proposal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes", self.0.len())
    }
}

/// A controller's address and directory ID. Its fields are part of the format of `transport::messages`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Peer {
    /// The host:port of its gRPC listener, with any role suffix that `membership::encoding` adds.
    pub address: String,
    /// Base64url id of its data directory.
    pub directory: String,
}

impl fmt::Display for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", self.address, self.directory)
    }
}

/// Term, index and kind.
const HEADER_BYTES: usize = 17;
const BLANK: u8 = 0;
const NORMAL: u8 = 1;
const MEMBERSHIP: u8 = 2;

/// Encodes an entry as term, index, kind and payload. All numbers are big-endian.
pub fn encode_entry(entry: &Entry) -> Bytes {
    let mut out = BytesMut::with_capacity(64);
    out.put_u64(entry.log_id.leader_id.term);
    out.put_u64(entry.log_id.index);
    match &entry.payload {
        EntryPayload::Blank => out.put_u8(BLANK),
        EntryPayload::Normal(proposal) => {
            out.put_u8(NORMAL);
            out.put_slice(&proposal.0);
        }
        EntryPayload::Membership(membership) => {
            out.put_u8(MEMBERSHIP);
            put_membership(&mut out, membership);
        }
    }
    out.freeze()
}

/// Encodes an entry, and also returns a copy whose payload points into the encoded bytes, so that both share memory.
pub fn encode_shared(entry: Entry) -> (Bytes, Entry) {
    let bytes = encode_entry(&entry);
    let payload = match entry.payload {
        EntryPayload::Normal(_) => EntryPayload::Normal(Proposal(bytes.slice(HEADER_BYTES..))),
        other => other,
    };
    let log_id = entry.log_id;
    (bytes, Entry { log_id, payload })
}

/// Reads what [`encode_entry`] wrote.
pub fn decode_entry(bytes: &Bytes) -> io::Result<Entry> {
    let mut at = Cursor { bytes, at: 0 };
    let log_id = LogId::new(CommittedLeader::new(at.u64()?), at.u64()?);
    let payload = match at.u8()? {
        BLANK => EntryPayload::Blank,
        NORMAL => EntryPayload::Normal(Proposal(bytes.slice(at.at..))),
        MEMBERSHIP => EntryPayload::Membership(at.membership()?),
        other => return Err(corrupt_data(&format!("unknown log entry type {other}"))),
    };
    Ok(Entry::new(log_id, payload))
}

fn put_membership(out: &mut BytesMut, membership: &Membership<u64, Peer>) {
    let count = |n: usize| u32::try_from(n).expect("a quorum must have fewer than 2^32 members");
    out.put_u32(count(membership.get_joint_config().len()));
    for voters in membership.get_joint_config() {
        out.put_u32(count(voters.len()));
        voters.iter().for_each(|id| out.put_u64(*id));
    }
    out.put_u32(count(membership.nodes().count()));
    for (id, peer) in membership.nodes() {
        out.put_u64(*id);
        for text in [&peer.address, &peer.directory] {
            out.put_u32(count(text.len()));
            out.put_slice(text.as_bytes());
        }
    }
}

/// Encodes a vote as term, candidate, and whether a majority granted it.
pub fn encode_vote(vote: &Vote) -> Bytes {
    let mut out = BytesMut::with_capacity(17);
    out.put_u64(vote.leader_id.term);
    out.put_u64(vote.leader_id.voted_for);
    out.put_u8(u8::from(vote.committed));
    out.freeze()
}

/// Reads what [`encode_vote`] wrote.
pub fn decode_vote(bytes: &Bytes) -> io::Result<Vote> {
    let mut at = Cursor { bytes, at: 0 };
    let term = at.u64()?;
    let node = at.u64()?;
    Ok(match at.u8()? {
        0 => Vote::new(term, node),
        _ => Vote::new_committed(term, node),
    })
}

/// Encodes a log ID as term and index.
pub fn encode_log_id(id: &LogId) -> Bytes {
    let mut out = BytesMut::with_capacity(16);
    out.put_u64(id.leader_id.term);
    out.put_u64(id.index);
    out.freeze()
}

/// Reads what [`encode_log_id`] wrote.
pub fn decode_log_id(bytes: &Bytes) -> io::Result<LogId> {
    let mut at = Cursor { bytes, at: 0 };
    Ok(LogId::new(CommittedLeader::new(at.u64()?), at.u64()?))
}

/// Returns an `InvalidData` error, which signals corruption.
pub fn corrupt_data(what: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, what.to_owned())
}

struct Cursor<'a> {
    bytes: &'a Bytes,
    at: usize,
}

impl Cursor<'_> {
    fn take(&mut self, count: usize) -> io::Result<&[u8]> {
        let end = self
            .at
            .checked_add(count)
            .filter(|end| *end <= self.bytes.len())
            .ok_or_else(|| corrupt_data("a log entry is truncated"))?;
        let taken = &self.bytes[self.at..end];
        self.at = end;
        Ok(taken)
    }

    fn u8(&mut self) -> io::Result<u8> {
        Ok(self.take(1)?[0])
    }

    fn u32(&mut self) -> io::Result<u32> {
        let mut four = [0; 4];
        four.copy_from_slice(self.take(4)?);
        Ok(u32::from_be_bytes(four))
    }

    fn u64(&mut self) -> io::Result<u64> {
        let mut eight = [0; 8];
        eight.copy_from_slice(self.take(8)?);
        Ok(u64::from_be_bytes(eight))
    }

    fn text(&mut self) -> io::Result<String> {
        let length = usize::try_from(self.u32()?).map_err(io::Error::other)?;
        let taken = self.take(length)?.to_vec();
        String::from_utf8(taken).map_err(|_| corrupt_data("a string is not valid UTF-8"))
    }

    fn membership(&mut self) -> io::Result<Membership<u64, Peer>> {
        let mut configs = Vec::new();
        for _ in 0..self.u32()? {
            let mut voters = BTreeSet::new();
            for _ in 0..self.u32()? {
                voters.insert(self.u64()?);
            }
            configs.push(voters);
        }
        let mut nodes = BTreeMap::new();
        for _ in 0..self.u32()? {
            let id = self.u64()?;
            let address = self.text()?;
            let directory = self.text()?;
            nodes.insert(id, Peer { address, directory });
        }
        Membership::new(configs, nodes).map_err(io::Error::other)
    }
}

/// Encodes the log ID and the membership that a snapshot covers.
pub fn encode_snapshot_meta(meta: &SnapshotMeta) -> Bytes {
    let mut out = BytesMut::with_capacity(64);
    for id in [&meta.last_log_id, meta.last_membership.log_id()] {
        match id {
            None => out.put_u8(0),
            Some(id) => {
                out.put_u8(1);
                out.put_slice(&encode_log_id(id));
            }
        }
    }
    put_membership(&mut out, meta.last_membership.membership());
    out.freeze()
}

/// Reads what [`encode_snapshot_meta`] wrote.
pub fn decode_snapshot_meta(bytes: &Bytes) -> io::Result<SnapshotMeta> {
    let mut at = Cursor { bytes, at: 0 };
    let mut ids = [None, None];
    for id in &mut ids {
        if at.u8()? != 0 {
            *id = Some(LogId::new(CommittedLeader::new(at.u64()?), at.u64()?));
        }
    }
    let [last_log_id, membership_at] = ids;
    Ok(SnapshotMeta {
        last_log_id,
        last_membership: StoredMembership::new(membership_at, at.membership()?),
    })
}
