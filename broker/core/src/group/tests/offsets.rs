//! Committed offsets: who may commit, when they count, when they go.

use std::collections::BTreeSet;

use ids::{TopicId, Uuid};

use super::fixture::{Fixture, GROUP, commit, fetch, settings};
use crate::group::{
    CommittedOffset, Generation, OffsetCommit, OffsetFetch, OffsetStability, Refusal, Reply, Request,
};
use crate::shard::{WriteError, WriteOutcome};

#[test]
fn an_offset_counts_when_it_is_committed() {
    let mut fixture = Fixture::new(settings());

    let to = fixture.send(Request::Commit(commit(0, 7)));
    assert!(fixture.response(to).is_none());
    assert_eq!(fixture.fetch_offset(0), None);
    fixture.commit_writes();

    assert_eq!(fixture.response(to), Some(&Reply::Commit(Ok(vec![Ok(())]))));
    assert_eq!(fixture.fetch_offset(0), Some(7));
    assert_eq!(fixture.state(), "Empty", "a simple group is there");
}

#[test]
fn outcomes_that_come_in_another_order_count_in_that_of_the_log() {
    let mut fixture = Fixture::new(settings());
    fixture.send(Request::Commit(commit(0, 1)));
    let second = fixture.send(Request::Commit(commit(0, 2)));

    fixture.complete_write(1, WriteOutcome::Committed);
    assert!(fixture.response(second).is_none());
    fixture.complete_write(0, WriteOutcome::Committed);

    assert_eq!(fixture.fetch_offset(0), Some(2));
}

#[test]
fn what_is_refused_never_counts_and_what_is_overdue_counts_once_it_is_committed() {
    let mut fixture = Fixture::new(settings());
    let refused = fixture.send(Request::Commit(commit(0, 1)));
    let overdue = fixture.send(Request::Commit(commit(1, 2)));

    fixture.complete_write(0, WriteOutcome::Failed(WriteError::NotEnoughReplicas));
    fixture.complete_write(0, WriteOutcome::TimedOut);

    for to in [refused, overdue] {
        assert_eq!(
            fixture.response(to),
            Some(&Reply::Commit(Err(Refusal::WriteFailed(
                WriteError::NotEnoughReplicas
            ))))
        );
    }
    assert_eq!((fixture.fetch_offset(0), fixture.fetch_offset(1)), (None, None));
    fixture.complete_write(0, WriteOutcome::Committed);
    assert_eq!(
        (fixture.fetch_offset(0), fixture.fetch_offset(1)),
        (None, Some(2))
    );
}

#[test]
fn a_stable_fetch_waits_for_what_is_being_written() {
    let mut fixture = Fixture::new(settings());
    fixture.send(Request::Commit(commit(0, 7)));

    let stable = fixture.send(Request::Fetch(fetch(0, OffsetStability::RequireStable)));
    assert!(fixture.response(stable).is_none());
    fixture.commit_writes();

    assert_eq!(fixture.offset_in(stable), Some(Some(7)));
}

#[test]
fn who_may_commit_depends_on_the_group() {
    let mut fixture = Fixture::new(settings());
    let commits = |member: &str, generation: i32| {
        Request::Commit(OffsetCommit {
            member: member.into(),
            generation: Generation(generation),
            ..commit(0, 1)
        })
    };
    let result = |fixture: &mut Fixture, request: Request| {
        let to = fixture.send(request);
        fixture.commit_writes();
        match fixture.response(to) {
            Some(Reply::Commit(result)) => result.as_ref().map(|_| ()).map_err(|reason| *reason),
            other => panic!("{other:?}"),
        }
    };
    assert_eq!(
        result(&mut fixture, commits("m", 5)),
        Err(Refusal::IllegalGeneration),
        "no group"
    );
    assert_eq!(result(&mut fixture, commits("m", -1)), Ok(()), "a simple group");
    let member = fixture.stable_group("a");
    for (member_id, generation, expected) in [
        (member.as_str(), 1, Ok(())),
        (&member, 2, Err(Refusal::IllegalGeneration)),
        (&member, -1, Err(Refusal::IllegalGeneration)),
        ("stranger", 1, Err(Refusal::UnknownMember)),
        ("", -1, Err(Refusal::UnknownMember)),
    ] {
        assert_eq!(
            result(&mut fixture, commits(member_id, generation)),
            expected,
            "{member_id} {generation}"
        );
    }
    let again = fixture.send(Request::Join(super::fixture::join("a", &member)));
    assert_eq!(fixture.joined(again).generation, Generation(2));
    assert_eq!(
        result(&mut fixture, commits(&member, 2)),
        Err(Refusal::RebalanceInProgress)
    );
}

#[test]
fn a_member_that_commits_lives() {
    let mut fixture = Fixture::new(settings());
    let member = fixture.stable_group("a");
    for offset in 0..3 {
        fixture.advance(9);
        fixture.send(Request::Commit(OffsetCommit {
            member: member.as_str().into(),
            generation: Generation(1),
            ..commit(0, offset)
        }));
        fixture.commit_writes();
    }
    assert_eq!(fixture.heartbeat(&member, 1), Ok(()));
}

#[test]
fn metadata_is_measured_in_units_and_refused_alone() {
    let mut fixture = Fixture::new(settings());
    let offset = |partition, metadata: &str| CommittedOffset {
        metadata: metadata.to_owned(),
        ..commit(partition, 1).offsets.remove(0)
    };
    let to = fixture.send(Request::Commit(OffsetCommit {
        offsets: vec![offset(0, "éééééééé"), offset(1, "nine unit")],
        ..commit(0, 1)
    }));
    fixture.commit_writes();

    assert_eq!(
        fixture.response(to),
        Some(&Reply::Commit(Ok(vec![Ok(()), Err(Refusal::MetadataTooLarge)])))
    );
    assert_eq!(
        (fixture.fetch_offset(0), fixture.fetch_offset(1)),
        (Some(1), None)
    );
}

#[test]
fn a_topic_that_is_gone_takes_its_offsets_along() {
    let mut fixture = Fixture::new(settings());
    let (removed, kept) = (TopicId(Uuid(1)), TopicId(Uuid(2)));
    for (partition, topic) in [(0, removed), (1, kept)] {
        let mut commit = commit(partition, 5);
        commit.offsets[0].topic_id = Some(topic);
        fixture.send(Request::Commit(commit));
    }
    fixture.commit_writes();
    assert_eq!(fixture.shard.topics(), BTreeSet::from([removed, kept]));

    fixture.topics_deleted(BTreeSet::from([removed]));
    fixture.commit_writes();

    assert_eq!(fixture.fetch_offset(0), None);
    assert_eq!(fixture.fetch_offset_for(Some(kept), 1), Some(5));
    assert_eq!(
        fixture.fail_over().fetch_offset(0),
        None,
        "its successor knows it too"
    );
}

/// The coordinator heard late that a topic was gone: a commit for the next one of its name was on its way into the log, and
/// the tombstone for the old one would have come behind it, under the same key.
#[test]
fn what_is_being_written_for_the_next_topic_of_a_name_stays() {
    let mut fixture = Fixture::new(settings());
    let (before, next) = (TopicId(Uuid(1)), TopicId(Uuid(2)));
    let of = |topic| {
        let mut commit = commit(0, 5);
        commit.offsets[0].topic_id = Some(topic);
        Request::Commit(commit)
    };
    fixture.send(of(before));
    fixture.commit_writes();
    fixture.send(of(next));

    fixture.topics_deleted(BTreeSet::from([before]));
    fixture.commit_writes();

    assert_eq!(fixture.fetch_offset_for(Some(next), 0), Some(5));
    assert_eq!(fixture.fail_over().fetch_offset_for(Some(next), 0), Some(5));
}

#[test]
fn what_is_being_written_for_a_topic_that_is_gone_goes_too() {
    let mut fixture = Fixture::new(settings());
    let removed = TopicId(Uuid(1));
    let mut late = commit(0, 5);
    late.offsets[0].topic_id = Some(removed);
    fixture.send(Request::Commit(late));

    fixture.topics_deleted(BTreeSet::from([removed]));
    fixture.commit_writes();

    assert_eq!(fixture.shard.topics(), BTreeSet::new());
}

#[test]
fn another_topic_of_the_same_name_inherits_nothing() {
    let mut fixture = Fixture::new(settings());
    let mut first = commit(0, 5);
    first.offsets[0].topic_id = Some(TopicId(Uuid(1)));
    fixture.send(Request::Commit(first));
    fixture.commit_writes();

    assert_eq!(fixture.fetch_offset_for(Some(TopicId(Uuid(2))), 0), None);
}

/// The metadata knew that a topic was gone, its coordinator had not heard of it yet, and told what was committed for it.
#[test]
fn nothing_is_told_of_a_topic_that_is_gone_before_it_is_forgotten() {
    let mut fixture = Fixture::new(settings());
    let mut first = commit(0, 5);
    first.offsets[0].topic_id = Some(TopicId(Uuid(1)));
    fixture.send(Request::Commit(first));
    fixture.commit_writes();

    assert_eq!(fixture.fetch_offset_for(None, 0), None);
}

#[test]
fn only_an_empty_group_is_deleted_and_everything_of_it_goes() {
    let mut fixture = Fixture::new(settings());
    let member = fixture.stable_group("a");
    fixture.send(Request::Commit(OffsetCommit {
        member: member.as_str().into(),
        generation: Generation(1),
        ..commit(0, 1)
    }));
    fixture.commit_writes();
    let busy = fixture.send(Request::Delete(GROUP.into()));
    assert_eq!(
        fixture.response(busy),
        Some(&Reply::Delete(Err(Refusal::NonEmptyGroup)))
    );
    fixture.leave(&[&member]);

    let deleted = fixture.send(Request::Delete(GROUP.into()));
    fixture.commit_writes();

    assert_eq!(fixture.response(deleted), Some(&Reply::Delete(Ok(()))));
    assert_eq!((fixture.state(), fixture.fetch_offset(0)), ("Dead", None));
    assert_eq!(fixture.fail_over().shard.group_count(), 0);
    let again = fixture.send(Request::Delete(GROUP.into()));
    assert_eq!(
        fixture.response(again),
        Some(&Reply::Delete(Err(Refusal::GroupNotFound)))
    );
}

#[test]
fn a_deleted_offset_stays_away_also_where_its_commit_was_still_being_written() {
    let mut fixture = Fixture::new(settings());
    let delete = |partition| {
        Request::DeleteOffsets(
            GROUP.into(),
            vec![(commit(0, 0).offsets.remove(0).topic, partition)],
        )
    };
    fixture.send(Request::Commit(commit(0, 5)));
    fixture.commit_writes();
    fixture.send(Request::Commit(commit(1, 6)));

    let deleted = fixture.send(delete(1));
    assert_eq!(fixture.response(deleted), None, "not before it is committed");
    fixture.commit_writes();

    assert_eq!(
        fixture.response(deleted),
        Some(&Reply::DeleteOffsets(Ok(vec![Ok(())])))
    );
    for mut shard in [fixture.fail_over(), fixture] {
        assert_eq!((shard.fetch_offset(0), shard.fetch_offset(1)), (Some(5), None));
    }
}

#[test]
fn everything_is_fetched_topic_by_topic() {
    let mut fixture = Fixture::new(settings());
    for (partition, offset) in [(1, 11), (0, 10)] {
        fixture.send(Request::Commit(commit(partition, offset)));
    }
    fixture.commit_writes();

    let to = fixture.send(Request::Fetch(OffsetFetch {
        topics: None,
        ..fetch(0, OffsetStability::Any)
    }));

    let Some(Reply::Fetch(topics)) = fixture.response(to) else {
        panic!("no answer")
    };
    assert_eq!(topics.len(), 1);
    let partitions: Vec<i32> = topics[0].partitions.iter().map(|(index, _)| *index).collect();
    assert_eq!(partitions, [0, 1]);
}
