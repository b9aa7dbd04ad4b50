//! Tests of a consumer group's offsets, and of its expiry and deletion.

use ids::ProducerId;
use transactions_core::ProducerIdAndEpoch;

use super::consumer_fixture::{ack, beat, compact, joining, pair, revoking, shard};
use crate::testing::fixture::{Fixture, GROUP, TOPIC, commit, fetch};
use crate::testing::images::partition;
use crate::{Generation, OffsetCommit, OffsetFetch, OffsetStability, Refusal, Reply, Request, TxnCommit};

const RETENTION_S: u64 = 7 * 24 * 3600;
const EXPIRY_INTERVAL_S: u64 = 600;

fn by(member: &str, epoch: i32, index: i32) -> OffsetCommit {
    let mut commit = commit(index, 7);
    commit.offsets[0].topic_id = Some(partition(1, index).topic);
    OffsetCommit {
        member: member.into(),
        generation: Generation(epoch),
        supports_member_epoch: true,
        ..commit
    }
}

fn old_version(commit: OffsetCommit) -> OffsetCommit {
    OffsetCommit {
        supports_member_epoch: false,
        ..commit
    }
}

fn result(reply: Reply) -> Result<(), Refusal> {
    match reply {
        Reply::Commit(results) | Reply::DeleteOffsets(results) => results?[0],
        Reply::Fetch(topics) => topics.map(drop),
        Reply::Delete(result) => result,
        other => panic!("{other:?}"),
    }
}

fn plain(fixture: &mut Fixture, commit: OffsetCommit) -> Result<(), Refusal> {
    result(fixture.request(Request::Commit(commit)))
}

fn in_txn(fixture: &mut Fixture, commit: OffsetCommit) -> Result<(), Refusal> {
    let producer = ProducerIdAndEpoch {
        id: ProducerId(1),
        epoch: 0,
    };
    result(fixture.request(Request::TxnCommit(
        TxnCommit {
            producer,
            guard: None,
        },
        commit,
    )))
}

fn delete_offset(fixture: &mut Fixture) -> Result<(), Refusal> {
    result(fixture.request(Request::DeleteOffsets(GROUP.into(), vec![(TOPIC.into(), 0)])))
}

fn stored(fixture: &mut Fixture) -> Option<i64> {
    fixture.commit_writes();
    fixture.fetch_offset_for(Some(partition(1, 0).topic), 0)
}

/// Returns a group with an offset, whose only member `a` subscribes to `t` by a regular expression.
fn with_offset() -> Fixture {
    let mut fixture = shard();
    fixture.call(joining("a").topics(&[]).regex("t")).unwrap();
    fixture.resolve("t", &[TOPIC]);
    fixture.call(beat("a", 2)).unwrap();
    plain(&mut fixture, by("a", 3, 0)).unwrap();
    fixture
}

/// Advances the clock while `a` sends heartbeats.
fn stay(fixture: &mut Fixture, epoch: i32, seconds: u64) {
    for _ in 0..seconds / 40 {
        fixture.advance(40);
        fixture.call(beat("a", epoch)).unwrap();
    }
}

/// G-46
#[test]
fn a_commit_is_checked_for_its_member_then_its_version_then_its_epoch() {
    let fixture = &mut pair();

    assert_eq!(
        plain(fixture, old_version(by("c", 9, 0))),
        Err(Refusal::UnknownMember)
    );
    assert_eq!(plain(fixture, by("", -1, 0)), Err(Refusal::UnknownMember));
    assert_eq!(
        plain(fixture, old_version(by("a", 9, 0))),
        Err(Refusal::MemberEpochUnsupported)
    );
    assert_eq!(plain(fixture, by("a", 4, 0)), Err(Refusal::StaleMemberEpoch));
    assert_eq!(plain(fixture, by("a", -1, 0)), Err(Refusal::StaleMemberEpoch));
    assert_eq!(stored(fixture), None);
    assert_eq!(plain(fixture, by("a", 3, 0)), Ok(()));
    assert_eq!(stored(fixture), Some(7));
}

/// G-46, G-49
#[test]
fn an_older_epoch_is_valid_only_for_partitions_owned_ever_since() {
    let mut fixture = pair();
    fixture.call(beat("b", -1)).unwrap();
    assert_eq!(fixture.progress(beat("a", 3)), (4, Some(vec![0, 1, 2, 3])));

    for fixture in &mut [fixture.fail_over(), fixture] {
        for send in [plain, in_txn] {
            assert_eq!(send(fixture, by("a", 2, 0)), Ok(()));
            assert_eq!(send(fixture, by("a", 1, 0)), Err(Refusal::StaleMemberEpoch));
            assert_eq!(send(fixture, by("a", 2, 2)), Err(Refusal::StaleMemberEpoch));
        }
    }
}

#[test]
fn a_member_commits_a_partition_until_it_has_revoked_it() {
    let fixture = &mut revoking();

    assert_eq!(plain(fixture, by("a", 2, 3)), Ok(()));
    fixture.call(ack("a", 2, &[0, 1])).unwrap();
    assert_eq!(plain(fixture, by("a", 2, 3)), Err(Refusal::StaleMemberEpoch));
}

/// G-49
#[test]
fn a_transactional_commit_needs_neither_a_member_nor_a_new_version() {
    let fixture = &mut pair();

    assert_eq!(in_txn(fixture, by("", -1, 0)), Ok(()));
    assert_eq!(in_txn(fixture, old_version(by("a", 3, 0))), Ok(()));
    assert_eq!(
        in_txn(fixture, old_version(by("a", 4, 0))),
        Err(Refusal::IllegalGeneration)
    );
    assert_eq!(in_txn(fixture, by("c", 3, 0)), Err(Refusal::UnknownMember));
}

/// G-46
#[test]
fn an_empty_group_accepts_only_commits_without_an_epoch() {
    let fixture = &mut with_offset();
    fixture.call(beat("a", -1)).unwrap();

    assert_eq!(plain(fixture, old_version(by("", -1, 0))), Ok(()));
    assert_eq!(plain(fixture, by("", 3, 0)), Err(Refusal::UnknownMember));
}

/// G-52
#[test]
fn a_fetch_by_a_member_needs_its_current_epoch() {
    let mut fixture = pair();
    let mut fetch_as = |member: &str, epoch| {
        let member = Some((member.into(), Generation(epoch)));
        result(fixture.request(Request::Fetch(OffsetFetch {
            member,
            ..fetch(0, OffsetStability::Any)
        })))
    };

    assert_eq!(fetch_as("a", 3), Ok(()));
    assert_eq!(fetch_as("a", 2), Err(Refusal::StaleMemberEpoch));
    assert_eq!(fetch_as("c", 3), Err(Refusal::UnknownMember));
}

/// G-53
#[test]
fn an_offset_cannot_be_deleted_while_a_name_or_a_regex_may_subscribe_to_it() {
    let fixture = &mut with_offset();
    assert_eq!(delete_offset(&mut pair()), Err(Refusal::SubscribedToTopic));
    assert_eq!(delete_offset(fixture), Err(Refusal::SubscribedToTopic));
    fixture.call(beat("a", 3).regex("u")).unwrap();
    assert_eq!(delete_offset(fixture), Err(Refusal::SubscribedToTopic));

    fixture.resolve("u", &["u"]);

    assert_eq!(delete_offset(fixture), Ok(()));
    assert_eq!(stored(fixture), None);
}

/// G-55
#[test]
fn an_offset_of_a_group_with_members_expires_only_once_its_topic_is_unsubscribed() {
    let fixture = &mut with_offset();
    stay(fixture, 3, RETENTION_S + EXPIRY_INTERVAL_S);
    assert_eq!(stored(fixture), Some(7));

    fixture.call(ack("a", 3, &[]).regex("")).unwrap();
    stay(fixture, 4, EXPIRY_INTERVAL_S);

    assert_eq!(stored(fixture), None);
    assert_eq!(fixture.summary(), ("Stable", 4, 1));
}

/// G-55
#[test]
fn an_empty_group_expires_one_retention_after_its_last_member_left() {
    let fixture = &mut with_offset();
    stay(fixture, 3, 2 * EXPIRY_INTERVAL_S);
    fixture.call(beat("a", -1)).unwrap();

    fixture.advance(RETENTION_S - 1);
    assert_eq!(stored(fixture), Some(7));
    fixture.advance(1);

    assert_eq!(stored(fixture), None);
    assert_eq!((fixture.shard.group_count(), compact(&fixture.log)), (0, vec![]));
}

/// The records of a leave may take several writes. An empty group gets no heartbeat that would complete them.
#[test]
fn offsets_get_their_full_retention_and_then_expire_after_a_partly_written_leave() {
    let mut before = with_offset();
    stay(&mut before, 3, 2 * EXPIRY_INTERVAL_S);
    let start = before.log.len();
    before.call(beat("a", -1)).unwrap();

    for end in start..=before.log.len() {
        let fixture = &mut before.load(&before.log[..end]);
        fixture.commit_writes();
        fixture.advance(RETENTION_S - 1);
        assert_eq!(stored(fixture), Some(7), "{end} records");
        fixture.advance(2 * EXPIRY_INTERVAL_S);
        assert_eq!(stored(fixture), None, "{end} records");
    }
}

/// G-54
#[test]
fn only_an_empty_group_can_be_deleted_and_none_of_its_records_remains() {
    let fixture = &mut with_offset();
    assert_eq!(
        result(fixture.request(Request::Delete(GROUP.into()))),
        Err(Refusal::NonEmptyGroup)
    );
    fixture.call(beat("a", -1)).unwrap();

    assert_eq!(result(fixture.request(Request::Delete(GROUP.into()))), Ok(()));

    assert_eq!((fixture.shard.group_count(), compact(&fixture.log)), (0, vec![]));
    assert_eq!(fixture.fail_over().shard.group_count(), 0);
    assert_eq!(fixture.progress(joining("a")), (2, Some(vec![0, 1, 2, 3])));
}

#[test]
fn a_join_that_overtakes_a_deletion_keeps_the_group() {
    let fixture = &mut with_offset();
    fixture.call(beat("a", -1)).unwrap();

    let deleted = fixture.send(Request::Delete(GROUP.into()));
    fixture.call(joining("b")).unwrap();

    assert_eq!(
        fixture.response(deleted),
        Some(&Reply::Delete(Err(Refusal::NonEmptyGroup)))
    );
    assert_eq!(stored(&mut fixture.fail_over()), Some(7));
    assert_eq!(fixture.fail_over().summary(), fixture.summary());
}
