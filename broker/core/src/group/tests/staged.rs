//! Offsets that are committed in transactions.

use std::collections::BTreeSet;

use ids::{LeaderEpoch, ProducerId, TopicId, Uuid};

use super::bench::{Bench, GROUP, TOPIC, commit, fetch, settings};
use crate::group::{Commit, Reply, Request, Stability, Staging};
use crate::shard::ReplyId;
use crate::transaction::Decision::{Abort, Commit as Commits};
use crate::transaction::{Decision, Marker, Producer, Version};

fn producer(id: i64) -> Producer {
    let id = ProducerId(id);
    Producer { id, epoch: 0 }
}

fn stage(bench: &mut Bench, id: i64, commit: Commit) {
    let (producer, guard) = (producer(id), None);
    bench.ask(Request::Stage(Staging { producer, guard }, commit));
    bench.written();
}

fn end_asked(bench: &mut Bench, id: i64, decision: Decision) -> ReplyId {
    bench.ask(Request::End(Marker {
        producer: producer(id),
        decision,
        coordinator_epoch: LeaderEpoch(0),
        version: Version::Zero,
    }))
}

fn end(bench: &mut Bench, id: i64, decision: Decision) {
    end_asked(bench, id, decision);
    bench.written();
}

fn is_unstable(bench: &mut Bench) -> bool {
    let to = bench.ask(Request::Fetch(fetch(0, Stability::AfterPendingWrites)));
    matches!(bench.answer(to), Some(Reply::Fetch(topics)) if topics[0].unstable.contains(&0))
}

/// BC-106
#[test]
fn an_offset_counts_when_its_marker_is_answered_and_is_unstable_until_then() {
    let mut bench = Bench::new(settings());
    stage(&mut bench, 1, commit(0, 7));
    assert_eq!((bench.fetched(0), is_unstable(&mut bench)), (None, true));
    assert!(is_unstable(&mut bench.successor()));

    let to = end_asked(&mut bench, 1, Commits);
    assert_eq!((bench.fetched(0), bench.answer(to)), (None, None));
    bench.written();
    assert_eq!(bench.answer(to), Some(&Reply::End(Ok(()))));
    assert_eq!((bench.fetched(0), is_unstable(&mut bench)), (Some(7), false));

    stage(&mut bench, 1, commit(0, 8));
    end(&mut bench, 1, Abort);
    assert_eq!(
        (bench.fetched(0), bench.successor().fetched(0)),
        (Some(7), Some(7))
    );
}

/// BC-116
#[test]
fn of_two_offsets_the_later_record_counts_wherever_the_markers_stand() {
    let mut bench = Bench::new(settings());
    stage(&mut bench, 1, commit(0, 100));
    bench.ask(Request::Commit(commit(0, 50)));
    end(&mut bench, 1, Commits);
    assert_eq!(
        (bench.fetched(0), bench.successor().fetched(0)),
        (Some(50), Some(50))
    );

    for (first, second, later_ends, counts) in [(1, 2, Commits, 2), (2, 1, Commits, 2), (2, 1, Abort, 1)] {
        let mut bench = Bench::new(settings());
        stage(&mut bench, 1, commit(0, 1));
        stage(&mut bench, 2, commit(0, 2));
        for id in [first, second] {
            end(&mut bench, id, if id == 2 { later_ends } else { Commits });
        }
        assert_eq!(
            (bench.fetched(0), bench.successor().fetched(0)),
            (Some(counts), Some(counts))
        );
    }
}

/// BC-115
#[test]
fn a_group_with_nothing_but_staged_offsets_does_not_expire() {
    let mut bench = Bench::new(settings());
    stage(&mut bench, 1, commit(0, 7));
    bench.pass(8 * 24 * 3600);
    bench.written();
    assert_eq!(bench.state(), "Empty");
    end(&mut bench, 1, Commits);
    assert_eq!(bench.fetched(0), Some(7));
}

#[test]
fn what_is_deleted_meanwhile_does_not_come_back_with_the_marker() {
    let topic = TopicId(Uuid(9));
    let deletions: [&dyn Fn(&mut Bench); 3] = [
        &|bench| _ = bench.ask(Request::Delete(GROUP.into())),
        &|bench| _ = bench.ask(Request::DeleteOffsets(GROUP.into(), vec![(TOPIC.into(), 0)])),
        &|bench| bench.topics_deleted(BTreeSet::from([topic])),
    ];
    for delete in deletions {
        let mut bench = Bench::new(settings());
        let mut staged = commit(0, 7);
        staged.offsets[0].topic_id = Some(topic);
        stage(&mut bench, 1, staged);
        delete(&mut bench);
        bench.written();
        assert!(!is_unstable(&mut bench));
        end(&mut bench, 1, Commits);
        assert_eq!(bench.fetched_of(Some(topic), 0), None);
        assert_eq!(bench.successor().fetched_of(Some(topic), 0), None);
    }
}
