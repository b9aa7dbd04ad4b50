//! The members and the state partitions of share groups.

use std::sync::Arc;
use std::time::Duration;

use coordinator_shard::{ReplyId, WriteError, WriteOutcome};
use ids::Offset;

use super::consumer_fixture::{compact, joining};
use crate::testing::fixture::{Fixture, GROUP, TOPIC, commit, join, settings};
use crate::testing::images::{image, partition, partition_created};
use crate::{
    Event, Generation, HeartbeatResult, Partitions, Refusal, Reply, Request, ShareGroupDescription,
    ShareHeartbeat, ShareStateChange, ShareStateJob, ShareStateResult,
};

/// Returns a shard with a topic of two partitions, no assignment interval, and room for three members.
pub(super) fn shard() -> Fixture {
    let mut settings = settings();
    settings.share.defaults.assignment_interval = Duration::ZERO;
    settings.share.members_max = 3;
    let mut fixture = Fixture::new(settings);
    fixture.shard.set_image(&Arc::new(image(&[(TOPIC, 2)])));
    fixture
}

pub(super) fn beat(member: &str, epoch: i32) -> Request {
    Request::ShareHeartbeat(Box::new(ShareHeartbeat {
        group: GROUP.into(),
        member: member.into(),
        epoch: Generation(epoch),
        topic_names: (epoch == 0).then(|| [TOPIC.into()].into()),
        ..ShareHeartbeat::default()
    }))
}

fn reset_to(offset: i64) -> Request {
    Request::AlterShareOffsets(GROUP.into(), [(partition(1, 0), Offset(offset))].into())
}

impl Fixture {
    fn finish_job(&mut self, failed: Partitions) -> ShareStateJob {
        let job = self.share_jobs.remove(0);
        self.step(Event::ShareStateChanged(ShareStateResult {
            job: job.id,
            group: job.group.clone(),
            failed,
        }));
        self.commit_writes();
        job
    }

    /// Sends a request, and lets all writes and jobs succeed.
    fn settle(&mut self, request: Request) -> Reply {
        let to = self.send(request);
        self.commit_writes();
        while !self.share_jobs.is_empty() {
            self.finish_job(Partitions::new());
        }
        self.response(to).unwrap().clone()
    }

    pub(super) fn share_beat(&mut self, member: &str, epoch: i32) -> Result<HeartbeatResult, Refusal> {
        match self.settle(beat(member, epoch)) {
            Reply::ShareHeartbeat(result) => result,
            other => panic!("{other:?}"),
        }
    }

    fn assignment_in(&self, to: ReplyId) -> Option<usize> {
        match self.response(to)? {
            Reply::ShareHeartbeat(Ok(result)) => result.assignment.as_ref().map(Partitions::len),
            other => panic!("{other:?}"),
        }
    }

    pub(super) fn share_group(&mut self) -> Option<ShareGroupDescription> {
        match self.request(Request::ShareDescribe(GROUP.into())) {
            Reply::ShareDescribe(found) => found,
            other => panic!("{other:?}"),
        }
    }
}

fn emptied() -> Fixture {
    let mut shard = shard();
    shard.share_beat("a", 0).unwrap();
    shard.share_beat("a", -1).unwrap();
    shard
}

#[test]
fn simultaneous_joins_cause_one_initialisation_and_wait_for_it() {
    let mut shard = shard();
    let joins = ["a", "b", "c"].map(|member| shard.send(beat(member, 0)));
    assert_eq!(shard.share_jobs, [], "the job waits for the group's records");
    shard.commit_writes();
    assert_eq!(joins.map(|to| shard.assignment_in(to)), [None; 3]);

    let job = shard.finish_job(Partitions::new());

    assert_eq!(
        job.changes,
        [0, 1].map(|index| (partition(1, index), ShareStateChange::Initialize(None)))
    );
    assert_eq!(shard.share_jobs, []);
    assert_eq!(
        joins.map(|to| shard.assignment_in(to)),
        [Some(2), Some(1), Some(1)]
    );
}

#[test]
fn a_join_stops_waiting_for_a_partition_whose_initialisation_fails_and_is_retried() {
    let mut shard = shard();
    let join = shard.send(beat("a", 0));
    shard.commit_writes();
    shard.finish_job([partition(1, 1)].into());

    shard.advance(2);
    shard.commit_writes();

    assert_eq!(shard.assignment_in(join), Some(1));
    assert_eq!(
        shard.share_jobs[0].changes,
        [(partition(1, 1), ShareStateChange::Initialize(None))]
    );
}

#[test]
fn a_partition_that_is_added_to_a_known_topic_starts_at_its_first_record() {
    let mut shard = emptied();
    shard.change_image([partition_created(1, 2, &[1])]);

    shard.send(beat("a", 0));
    shard.commit_writes();

    assert_eq!(
        shard.share_jobs[0].changes,
        [(partition(1, 2), ShareStateChange::Initialize(Some(Offset::ZERO)))]
    );
}

#[test]
fn a_new_partition_is_assigned_once_it_is_initialised() {
    let mut shard = shard();
    let epoch = shard.share_beat("a", 0).unwrap().epoch;
    shard.change_image([partition_created(1, 2, &[1])]);

    assert_eq!(shard.share_beat("a", epoch.0).unwrap().assignment, None);
    assert_eq!(
        shard.share_beat("a", epoch.0).unwrap().assignment.unwrap().len(),
        3
    );
    assert!(
        shard.share_beat("a", epoch.0).unwrap().assignment.is_some(),
        "the previous epoch missed the response"
    );
    assert_eq!(
        shard.share_beat("a", epoch.0 + 5),
        Err(Refusal::FencedMemberEpoch)
    );
}

#[test]
fn the_size_limit_and_the_session_timeout_apply() {
    let mut shard = shard();
    ["a", "b", "c"]
        .into_iter()
        .for_each(|member| drop(shard.share_beat(member, 0).unwrap()));
    assert_eq!(shard.share_beat("d", 0), Err(Refusal::ShareGroupFull));

    shard.advance(46);

    assert_eq!(shard.share_group().unwrap().state, "Empty");
}

#[test]
fn a_new_coordinator_continues_from_every_prefix_of_the_log() {
    let mut shard = shard();
    ["a", "b"]
        .into_iter()
        .for_each(|member| drop(shard.share_beat(member, 0).unwrap()));
    assert_eq!(
        shard.load(&compact(&shard.log)).share_group(),
        shard.share_group()
    );

    for length in 0..shard.log.len() {
        let mut next = shard.load(&shard.log[..length]);
        let joined = next.share_beat("a", 0).unwrap();
        assert!(!joined.assignment.unwrap().is_empty(), "after {length} records");
        assert_eq!(next.share_group().unwrap().initialized.len(), 2);
    }
}

#[test]
fn a_member_keeps_its_assignment_while_the_offsets_topic_is_unavailable() {
    let mut shard = shard();
    let epoch = shard.share_beat("a", 0).unwrap().epoch;
    let second = shard.send(beat("b", 0));
    shard.complete_write(0, WriteOutcome::Failed(WriteError::NotEnoughReplicas));

    let first = shard.send(beat("a", epoch.0));

    assert!(
        matches!(shard.response(first), Some(Reply::ShareHeartbeat(Ok(result))) if result.epoch == epoch)
    );
    assert!(matches!(
        shard.response(second),
        Some(Reply::ShareHeartbeat(Err(Refusal::WriteFailed(_))))
    ));
}

#[test]
fn a_reset_commits_a_new_epoch_first_and_keeps_members_out() {
    let mut shard = emptied();
    let epoch = shard.share_group().unwrap().epoch;
    let reset = shard.send(reset_to(5));
    assert_eq!(shard.share_jobs, []);
    let join = shard.request(beat("a", 0));

    let job = shard.finish_job(Partitions::new());

    assert_eq!(join, Reply::ShareHeartbeat(Err(Refusal::ShareGroupBusy)));
    assert_eq!(job.epoch, epoch.next());
    assert_eq!(
        job.changes,
        [(partition(1, 0), ShareStateChange::Reset(Offset(5)))]
    );
    assert_eq!(shard.response(reset), Some(&Reply::AlterShareOffsets(Ok(()))));
}

#[test]
fn a_reset_that_times_out_does_not_forget_the_old_position() {
    let mut shard = emptied();
    let reset = shard.send(reset_to(5));
    shard.commit_writes();
    shard.advance(11);
    assert_eq!(
        shard.response(reset),
        Some(&Reply::AlterShareOffsets(Err(Refusal::ShareStateUnavailable)))
    );

    let mut next = shard.fail_over();
    next.send(beat("a", 0));
    next.commit_writes();

    assert_eq!(next.share_jobs, []);
}

#[test]
fn deleting_a_group_deletes_its_state_and_then_all_of_its_records() {
    let mut shard = emptied();
    let deletion = shard.send(Request::Delete(GROUP.into()));
    shard.commit_writes();
    assert_eq!(shard.response(deletion), None);
    assert_eq!(
        shard.fail_over().share_jobs.len(),
        1,
        "a new coordinator resumes the deletion"
    );

    let job = shard.finish_job(Partitions::new());

    assert_eq!(
        job.changes,
        [0, 1].map(|index| (partition(1, index), ShareStateChange::Delete))
    );
    assert_eq!(shard.response(deletion), Some(&Reply::Delete(Ok(()))));
    assert_eq!(
        (shard.shard.group_count(), shard.fail_over().shard.group_count()),
        (0, 0)
    );
}

#[test]
fn a_group_with_members_rejects_administrators_and_other_protocols() {
    let mut shard = shard();
    shard.share_beat("a", 0).unwrap();

    assert_eq!(
        shard.request(reset_to(5)),
        Reply::AlterShareOffsets(Err(Refusal::NonEmptyGroup))
    );
    assert_eq!(
        shard.request(Request::Delete(GROUP.into())),
        Reply::Delete(Err(Refusal::NonEmptyGroup))
    );
    assert_eq!(
        shard.request(Request::Commit(commit(0, 1))),
        Reply::Commit(Err(Refusal::GroupNotFound))
    );
    assert_eq!(shard.call(joining("c")), Err(Refusal::GroupNotFound));
    let classic = shard.send(Request::Join(join("c", "")));
    assert_eq!(shard.join_error(classic).0, Refusal::InconsistentProtocol);
}

#[test]
fn an_empty_share_group_never_expires() {
    let mut shard = emptied();

    shard.advance(30 * 24 * 3600);

    assert_eq!(shard.share_group().unwrap().initialized.len(), 2);
}
