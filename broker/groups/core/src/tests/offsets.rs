//! Tests of committed offsets: validation, visibility and deletion.

use std::collections::BTreeSet;

use coordinator_shard::{WriteError, WriteOutcome};
use ids::{TopicId, Uuid};

use crate::testing::fixture::{Fixture, GROUP, commit, fetch, settings};
use crate::{
    CommittedOffset, Generation, OffsetCommit, OffsetFetch, OffsetStability, Refusal, Reply, Request,
};

#[test]
fn an_offset_is_visible_once_its_record_is_committed() {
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
fn writes_apply_in_log_order_when_outcomes_arrive_out_of_order() {
    let mut fixture = Fixture::new(settings());
    fixture.send(Request::Commit(commit(0, 1)));
    let second = fixture.send(Request::Commit(commit(0, 2)));

    fixture.complete_write(1, WriteOutcome::Committed);
    assert!(fixture.response(second).is_none());
    fixture.complete_write(0, WriteOutcome::Committed);

    assert_eq!(fixture.fetch_offset(0), Some(2));
}

#[test]
fn a_failed_write_never_applies_and_a_timed_out_write_applies_once_committed() {
    let mut fixture = Fixture::new(settings());
    let rejected = fixture.send(Request::Commit(commit(0, 1)));
    let overdue = fixture.send(Request::Commit(commit(1, 2)));

    fixture.complete_write(0, WriteOutcome::Failed(WriteError::NotEnoughReplicas));
    fixture.complete_write(0, WriteOutcome::TimedOut);

    for to in [rejected, overdue] {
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
fn a_stable_fetch_waits_for_in_flight_writes() {
    let mut fixture = Fixture::new(settings());
    fixture.send(Request::Commit(commit(0, 7)));

    let stable = fixture.send(Request::Fetch(fetch(0, OffsetStability::RequireStable)));
    assert!(fixture.response(stable).is_none());
    fixture.commit_writes();

    assert_eq!(fixture.offset_in(stable), Some(Some(7)));
}

#[test]
fn commit_validation_depends_on_the_group_state() {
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
    let again = fixture.send(Request::Join(crate::testing::fixture::join("a", &member)));
    assert_eq!(fixture.joined(again).generation, Generation(2));
    assert_eq!(
        result(&mut fixture, commits(&member, 2)),
        Err(Refusal::RebalanceInProgress)
    );
}

#[test]
fn a_commit_renews_the_members_session() {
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
fn metadata_is_measured_in_utf16_units_and_rejected_per_offset() {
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
fn deleting_a_topic_deletes_its_offsets() {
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

/// The coordinator learns of a topic deletion late, while a commit for the recreated topic is in flight. A tombstone
/// for the old topic would follow that commit under the same key.
#[test]
fn an_in_flight_commit_for_a_recreated_topic_is_kept() {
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
fn an_in_flight_commit_for_a_deleted_topic_is_removed() {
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
fn a_recreated_topic_inherits_no_offsets() {
    let mut fixture = Fixture::new(settings());
    let mut first = commit(0, 5);
    first.offsets[0].topic_id = Some(TopicId(Uuid(1)));
    fixture.send(Request::Commit(first));
    fixture.commit_writes();

    assert_eq!(fixture.fetch_offset_for(Some(TopicId(Uuid(2))), 0), None);
}

/// The metadata already shows that the topic is deleted, but the coordinator has not been notified yet.
#[test]
fn offsets_of_a_deleted_topic_are_hidden_before_they_are_removed() {
    let mut fixture = Fixture::new(settings());
    let mut first = commit(0, 5);
    first.offsets[0].topic_id = Some(TopicId(Uuid(1)));
    fixture.send(Request::Commit(first));
    fixture.commit_writes();

    assert_eq!(fixture.fetch_offset_for(None, 0), None);
}

#[test]
fn only_an_empty_group_can_be_deleted_and_its_offsets_go_with_it() {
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
fn deleting_an_offset_also_deletes_its_in_flight_commit() {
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
fn fetching_all_offsets_groups_them_by_topic() {
    let mut fixture = Fixture::new(settings());
    for (partition, offset) in [(1, 11), (0, 10)] {
        fixture.send(Request::Commit(commit(partition, offset)));
    }
    fixture.commit_writes();

    let to = fixture.send(Request::Fetch(OffsetFetch {
        topics: None,
        ..fetch(0, OffsetStability::Any)
    }));

    let Some(Reply::Fetch(Ok(topics))) = fixture.response(to) else {
        panic!("no response")
    };
    assert_eq!(topics.len(), 1);
    let partitions: Vec<i32> = topics[0].partitions.iter().map(|(index, _)| *index).collect();
    assert_eq!(partitions, [0, 1]);
}
