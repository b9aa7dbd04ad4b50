//! Tests of transactional offset commits.

use std::collections::BTreeSet;

use coordinator_shard::ReplyId;
use ids::{LeaderEpoch, ProducerId, TopicId, Uuid};
use transactions_core::TxnResult::{self, Abort, Commit as Commits};
use transactions_core::{ProducerIdAndEpoch, TransactionVersion, TxnMarker};

use crate::testing::fixture::{Fixture, GROUP, TOPIC, commit, fetch, settings};
use crate::{OffsetCommit, OffsetStability, Reply, Request, TxnCommit};

fn producer(id: i64) -> ProducerIdAndEpoch {
    let id = ProducerId(id);
    ProducerIdAndEpoch { id, epoch: 0 }
}

fn txn_commit(fixture: &mut Fixture, id: i64, commit: OffsetCommit) {
    let (producer, guard) = (producer(id), None);
    fixture.send(Request::TxnCommit(TxnCommit { producer, guard }, commit));
    fixture.commit_writes();
}

fn send_marker(fixture: &mut Fixture, id: i64, txn_result: TxnResult) -> ReplyId {
    fixture.send(Request::CompleteTxn(TxnMarker {
        producer: producer(id),
        txn_result,
        coordinator_epoch: LeaderEpoch(0),
        version: TransactionVersion::Zero,
    }))
}

fn complete_txn(fixture: &mut Fixture, id: i64, txn_result: TxnResult) {
    send_marker(fixture, id, txn_result);
    fixture.commit_writes();
}

fn is_unstable(fixture: &mut Fixture) -> bool {
    let to = fixture.send(Request::Fetch(fetch(0, OffsetStability::RequireStable)));
    matches!(fixture.response(to), Some(Reply::Fetch(Ok(topics))) if topics[0].unstable.contains(&0))
}

/// BC-106
#[test]
fn an_offset_is_unstable_until_its_marker_is_committed() {
    let mut fixture = Fixture::new(settings());
    txn_commit(&mut fixture, 1, commit(0, 7));
    assert_eq!((fixture.fetch_offset(0), is_unstable(&mut fixture)), (None, true));
    assert!(is_unstable(&mut fixture.fail_over()));

    let to = send_marker(&mut fixture, 1, Commits);
    assert_eq!((fixture.fetch_offset(0), fixture.response(to)), (None, None));
    fixture.commit_writes();
    assert_eq!(fixture.response(to), Some(&Reply::CompleteTxn(Ok(()))));
    assert_eq!(
        (fixture.fetch_offset(0), is_unstable(&mut fixture)),
        (Some(7), false)
    );

    txn_commit(&mut fixture, 1, commit(0, 8));
    complete_txn(&mut fixture, 1, Abort);
    assert_eq!(
        (fixture.fetch_offset(0), fixture.fail_over().fetch_offset(0)),
        (Some(7), Some(7))
    );
}

/// BC-116
#[test]
fn the_later_offset_record_wins_regardless_of_marker_order() {
    let mut fixture = Fixture::new(settings());
    txn_commit(&mut fixture, 1, commit(0, 100));
    fixture.send(Request::Commit(commit(0, 50)));
    complete_txn(&mut fixture, 1, Commits);
    assert_eq!(
        (fixture.fetch_offset(0), fixture.fail_over().fetch_offset(0)),
        (Some(50), Some(50))
    );

    for (first, second, later_ends, committed) in [(1, 2, Commits, 2), (2, 1, Commits, 2), (2, 1, Abort, 1)] {
        let mut fixture = Fixture::new(settings());
        txn_commit(&mut fixture, 1, commit(0, 1));
        txn_commit(&mut fixture, 2, commit(0, 2));
        for id in [first, second] {
            complete_txn(&mut fixture, id, if id == 2 { later_ends } else { Commits });
        }
        assert_eq!(
            (fixture.fetch_offset(0), fixture.fail_over().fetch_offset(0)),
            (Some(committed), Some(committed))
        );
    }
}

/// BC-115
#[test]
fn a_group_with_only_pending_transactional_offsets_does_not_expire() {
    let mut fixture = Fixture::new(settings());
    txn_commit(&mut fixture, 1, commit(0, 7));
    fixture.advance(8 * 24 * 3600);
    fixture.commit_writes();
    assert_eq!(fixture.state(), "Empty");
    complete_txn(&mut fixture, 1, Commits);
    assert_eq!(fixture.fetch_offset(0), Some(7));
}

#[test]
fn a_marker_does_not_restore_deleted_offsets() {
    let topic = TopicId(Uuid(9));
    let deletions: [&dyn Fn(&mut Fixture); 3] = [
        &|fixture| _ = fixture.send(Request::Delete(GROUP.into())),
        &|fixture| _ = fixture.send(Request::DeleteOffsets(GROUP.into(), vec![(TOPIC.into(), 0)])),
        &|fixture| fixture.topics_deleted(BTreeSet::from([topic])),
    ];
    for delete in deletions {
        let mut fixture = Fixture::new(settings());
        let mut pending_commit = commit(0, 7);
        pending_commit.offsets[0].topic_id = Some(topic);
        txn_commit(&mut fixture, 1, pending_commit);
        delete(&mut fixture);
        fixture.commit_writes();
        assert!(!is_unstable(&mut fixture));
        complete_txn(&mut fixture, 1, Commits);
        assert_eq!(fixture.fetch_offset_for(Some(topic), 0), None);
        assert_eq!(fixture.fail_over().fetch_offset_for(Some(topic), 0), None);
    }
}
