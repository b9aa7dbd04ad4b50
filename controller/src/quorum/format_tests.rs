//! The bytes of what controllers send and store. All releases write and read these, so they must never change.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use openraft::raft::{self, AppendError, TransferLeaderError};
use openraft::{EntryPayload, Membership};
use proptest::prelude::*;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::transport::messages::{
    AppendRequest, AppendResponse, SnapshotResponse, TransferRequest, TransferResponse, VoteKind,
    VoteRequest, VoteResponse,
};
use super::types::{
    self, CommittedLeader, Entry, LogId, Peer, Proposal, SnapshotMeta, StoredMembership, TypeConfig, Vote,
};

type Append = raft::AppendEntriesRequest<TypeConfig>;

const APPEND_HEX: &str = "07016501 0106e807 03 07e907 00 07ea07 01 056261746368 \
    07eb07 02 02 0165 0265ac02 03 65 03613a31 0141 66 03623a32 0142 ac02 03633a33 0143 0106e707";
const STORED_MEMBERSHIP_HEX: &str = "00000002 00000001 0000000000000065 00000002 0000000000000065 000000000000012c 00000003 \
    0000000000000065 00000003613a31 0000000141 0000000000000066 00000003623a32 0000000142 \
    000000000000012c 00000003633a33 0000000143";

fn leader() -> Vote {
    Vote::new_committed(7, 101)
}

fn candidate() -> Vote {
    Vote::new(8, 300)
}

fn log_id(term: u64, index: u64) -> LogId {
    LogId::new(CommittedLeader::new(term), index)
}

fn from_hex(hex: &str) -> Bytes {
    let digits = hex.replace(' ', "");
    let starts = (0..digits.len()).step_by(2);
    starts
        .map(|start| u8::from_str_radix(&digits[start..start + 2], 16).unwrap())
        .collect()
}

/// Checks that `message` has these bytes, and returns what the receiver reads from them.
#[track_caller]
fn sent_as<T: Serialize + DeserializeOwned>(message: T, hex: &str) -> T {
    let bytes = from_hex(hex);
    assert_eq!(postcard::to_vec(&message).unwrap(), bytes);
    postcard::from_bytes(&bytes).unwrap()
}

fn heartbeat() -> Append {
    Append {
        vote: leader(),
        prev_log_id: None,
        entries: Vec::new(),
        leader_commit: None,
    }
}

/// A joint configuration with a learner.
fn membership() -> Membership<u64, Peer> {
    let peer = |address: &str, directory: &str| Peer {
        address: address.to_owned(),
        directory: directory.to_owned(),
    };
    let voter_sets = vec![BTreeSet::from([101]), BTreeSet::from([101, 300])];
    let members = BTreeMap::from([
        (101, peer("a:1", "A")),
        (102, peer("b:2", "B")),
        (300, peer("c:3", "C")),
    ]);
    Membership::new(voter_sets, members).unwrap()
}

/// Has an entry of each kind.
fn append() -> Append {
    let payloads = [
        EntryPayload::Blank,
        EntryPayload::Normal(Proposal(Bytes::from_static(b"batch"))),
        EntryPayload::Membership(membership()),
    ];
    let entries = (1001..).zip(payloads).map(|(index, payload)| Entry {
        log_id: log_id(7, index),
        payload,
    });
    Append {
        vote: leader(),
        prev_log_id: Some(log_id(6, 1000)),
        entries: entries.collect(),
        leader_commit: Some(log_id(6, 999)),
    }
}

fn vote_request(leadership_transfer_from: Option<Vote>) -> raft::VoteRequest<TypeConfig> {
    raft::VoteRequest {
        vote: candidate(),
        last_log_id: Some(log_id(7, 1003)),
        leadership_transfer_from,
    }
}

#[test]
fn append_requests_have_the_released_bytes() {
    for (request, hex) in [(append(), APPEND_HEX), (heartbeat(), "07016501 00 00 00")] {
        let read = Append::try_from(sent_as(AppendRequest::from(&request), hex)).unwrap();

        assert_eq!(read.vote, request.vote);
        assert_eq!(read.prev_log_id, request.prev_log_id);
        assert_eq!(read.entries, request.entries);
        assert_eq!(read.leader_commit, request.leader_commit);
    }
}

#[test]
fn append_responses_have_the_released_bytes() {
    let conflict = AppendError::Conflict {
        log_id: log_id(6, 1000),
        hint: None,
    };
    for (result, hex) in [
        (Ok(Some(log_id(7, 1003))), "00"),
        (Err(conflict), "02"),
        (Err(AppendError::HigherVote(candidate())), "03 0801ac0200"),
    ] {
        let read = sent_as(AppendResponse::from(result.clone()), hex);

        assert_eq!(read.result_of(&append()), Some(result));
    }
}

#[test]
fn impossible_append_responses_acknowledge_nothing() {
    assert_eq!(AppendResponse::Reserved.result_of(&append()), None);
    assert_eq!(AppendResponse::Conflict.result_of(&heartbeat()), None);
}

#[test]
fn vote_requests_have_the_released_bytes() {
    for (kind, transfer_from, hex) in [
        (VoteKind::Vote, None, "00 0801ac0200 0107eb07 00"),
        (VoteKind::PreVote, None, "01 0801ac0200 0107eb07 00"),
        (VoteKind::Vote, Some(leader()), "00 0801ac0200 0107eb07 01"),
    ] {
        let request = vote_request(transfer_from);

        let read = sent_as(VoteRequest::new(kind, &request), hex);

        assert_eq!(read.kind, kind);
        assert_eq!(read.for_voter(Some(leader())), request);
    }
}

#[test]
fn transfer_ends_only_the_lease_of_the_leader_that_asked_for_it() {
    let sent = VoteRequest::new(VoteKind::Vote, &vote_request(Some(leader())));
    for own_vote in [
        None,
        Some(Vote::new_committed(6, 101)),
        Some(Vote::new(7, 102)),
        Some(Vote::new_committed(8, 102)),
    ] {
        assert_eq!(sent.for_voter(own_vote), vote_request(None), "{own_vote:?}");
    }
}

#[test]
fn vote_responses_have_the_released_bytes() {
    let granted = raft::VoteResponse::<TypeConfig>::new(candidate(), Some(log_id(6, 1000)), true);
    let denied = raft::VoteResponse::<TypeConfig>::new(leader(), None, false);
    for (response, hex) in [(granted, "0801ac0200 01 0106e807"), (denied, "07016501 00 00")] {
        let read = sent_as(VoteResponse::from(response.clone()), hex);

        assert_eq!(response, read.into());
    }
}

#[test]
fn transfers_have_the_released_bytes() {
    let request = raft::TransferLeaderRequest::<TypeConfig>::new(leader(), 300, Some(log_id(7, 1003)));
    let read = sent_as(TransferRequest::from(request.clone()), "07016501 ac02 0107eb07");
    assert_eq!(request, read.into());

    let vote_changed = TransferLeaderError::VoteChanged {
        expected: leader(),
        actual: candidate(),
    };
    let not_flushed = TransferLeaderError::LogNotFlushed {
        expected: Some(log_id(7, 1003)),
        actual: None,
    };
    for (response, hex) in [
        (Ok(()), "00"),
        (Err(vote_changed), "01 00 07016501 0801ac0200"),
        (Err(not_flushed), "01 01 0107eb07 00"),
    ] {
        let read = sent_as(TransferResponse::from(response.clone()), hex);

        assert_eq!(response, read.into());
    }
}

#[test]
fn snapshot_responses_have_the_released_bytes() {
    let response = raft::SnapshotResponse::<TypeConfig>::new(leader());

    let read = sent_as(SnapshotResponse::from(response.clone()), "07016501");

    assert_eq!(response, read.into());
}

#[test]
fn stored_entries_have_the_released_bytes() {
    let stored = [
        "0000000000000007 00000000000003e9 00".to_owned(),
        "0000000000000007 00000000000003ea 01 6261746368".to_owned(),
        format!("0000000000000007 00000000000003eb 02 {STORED_MEMBERSHIP_HEX}"),
    ];
    for (entry, hex) in append().entries.into_iter().zip(stored) {
        let bytes = from_hex(&hex);

        assert_eq!(types::encode_entry(&entry), bytes);
        assert_eq!(types::decode_entry(&bytes).unwrap(), entry);
    }
}

#[test]
fn stored_votes_and_log_ids_have_the_released_bytes() {
    for (vote, hex) in [
        (leader(), "0000000000000007 0000000000000065 01"),
        (candidate(), "0000000000000008 000000000000012c 00"),
    ] {
        assert_eq!(types::encode_vote(&vote), from_hex(hex));
        assert_eq!(types::decode_vote(&from_hex(hex)).unwrap(), vote);
    }

    let bytes = from_hex("0000000000000007 00000000000003eb");
    assert_eq!(types::encode_log_id(&log_id(7, 1003)), bytes);
    assert_eq!(types::decode_log_id(&bytes).unwrap(), log_id(7, 1003));
}

#[test]
fn snapshot_headers_have_the_released_bytes() {
    let meta = SnapshotMeta {
        last_log_id: Some(log_id(8, 2000)),
        last_membership: StoredMembership::new(Some(log_id(7, 1003)), membership()),
    };
    let hex = format!(
        "01 0000000000000008 00000000000007d0 01 0000000000000007 00000000000003eb {STORED_MEMBERSHIP_HEX}"
    );
    for (meta, hex) in [
        (meta, hex.as_str()),
        (SnapshotMeta::default(), "00 00 00000000 00000000"),
    ] {
        assert_eq!(types::encode_snapshot_meta(&meta), from_hex(hex));
        assert_eq!(types::decode_snapshot_meta(&from_hex(hex)).unwrap(), meta);
    }
}

proptest! {
    #[test]
    fn changed_append_is_rejected_or_has_an_address_for_each_voter(at: prop::sample::Index, byte: u8) {
        let mut bytes = from_hex(APPEND_HEX).to_vec();
        *at.get_mut(&mut bytes) = byte;

        let decoded = postcard::from_bytes::<AppendRequest>(&bytes).ok();
        let request = decoded.and_then(|request| Append::try_from(request).ok());

        for entry in request.iter().flat_map(|request| &request.entries) {
            if let EntryPayload::Membership(membership) = &entry.payload {
                prop_assert!(membership.voter_ids().all(|id| membership.get_node(&id).is_some()));
            }
        }
    }
}
