//! The records of streams groups: failovers, failed writes, migration and deletion.

use coordinator_shard::{WriteError, WriteOutcome};

use super::consumer_fixture::{self, compact};
use crate::testing::fixture::{Fixture, GROUP, commit, join};
use crate::testing::streams_fixture::*;
use crate::{Record, Refusal, Reply, Request, StreamsHeartbeat, StreamsRecord, TaskRole, tasks_in_role};

fn has_streams_records(fixture: &Fixture) -> bool {
    compact(&fixture.log)
        .iter()
        .any(|record| matches!(record, Record::Streams { .. }))
}

#[test]
fn every_prefix_of_the_log_loads_with_one_owner_and_one_target_for_each_task() {
    let is_static = |heartbeat| StreamsHeartbeat {
        instance: Some("i".into()),
        ..heartbeat
    };
    let mut fixture = shard().with_streams_pair();
    fixture.streams(beat("b", -1)).unwrap();
    fixture.streams(is_static(joining("c1"))).unwrap();
    fixture.streams(is_static(beat("c1", -2))).unwrap();
    fixture.streams(is_static(joining("c2"))).unwrap();
    for end in 0..=fixture.log.len() {
        for log in [fixture.log[..end].to_vec(), compact(&fixture.log[..end])] {
            let members = fixture
                .load(&log)
                .streams_group()
                .map_or(Vec::new(), |group| group.members);
            for task in [task(0), task(1)] {
                let owners = members
                    .iter()
                    .filter(|member| member.current.active_since(&task).is_some());
                assert!(owners.count() <= 1, "{log:#?}");
            }
            let targets = members
                .iter()
                .flat_map(|member| tasks_in_role(&member.target, TaskRole::Active));
            assert!(members.is_empty() || targets.count() == 2, "{log:#?}");
        }
    }
}

#[test]
fn every_prefix_of_the_log_loads_with_a_standby_for_each_task() {
    let is_static = |heartbeat| StreamsHeartbeat {
        instance: Some("i".into()),
        ..heartbeat
    };
    let mut fixture = shard_with(|settings| settings.defaults.standby_replicas = 1);
    fixture.streams(joining("a")).unwrap();
    fixture.streams(joining("b")).unwrap();
    fixture.streams(is_static(joining("c1"))).unwrap();
    fixture.streams(is_static(beat("c1", -2))).unwrap();
    let start = fixture.log.len();
    fixture.streams(is_static(joining("c2"))).unwrap();
    for end in start..=fixture.log.len() {
        let members = fixture.load(&fixture.log[..end]).streams_group().unwrap().members;
        let standbys = members
            .iter()
            .flat_map(|member| tasks_in_role(&member.target, TaskRole::Standby));
        assert_eq!(standbys.count(), 2, "{members:#?}");
    }
}

#[test]
fn a_failover_changes_neither_the_epoch_nor_the_tasks() {
    let mut fixture = shard().with_streams_pair().fail_over();
    fixture.expect_tasks(beat("a", 3), 3, "-");
    assert_eq!((fixture.streams_state(), fixture.log.len()), ("Stable", 0));
}

#[test]
fn members_keep_their_tasks_but_get_no_new_ones_while_writes_fail() {
    let mut fixture = shard().with_streams_pair();
    let mut send = |heartbeat| {
        let to = fixture.send(Request::StreamsHeartbeat(Box::new(heartbeat)));
        if !fixture.pending.is_empty() {
            fixture.complete_write(0, WriteOutcome::Failed(WriteError::NotEnoughReplicas));
        }
        match fixture.response(to) {
            Some(Reply::StreamsHeartbeat(result)) => {
                result.clone().map(|response| (response.epoch.0, response.tasks))
            }
            other => panic!("{other:?}"),
        }
    };
    let unavailable = Err(Refusal::WriteFailed(WriteError::NotEnoughReplicas));
    assert_eq!(send(joining("c")), unavailable);
    assert_eq!(send(joining("d")), unavailable);
    assert_eq!(send(beat("a", 3)), Ok((3, None)));
}

#[test]
fn a_topology_that_the_log_rejects_fails_the_join_and_leaves_no_member() {
    let mut fixture = shard();
    let to = fixture.send(Request::StreamsHeartbeat(Box::new(joining("a"))));
    while let Some((_, records)) = fixture.pending.first() {
        let is_topology = |record: &Record| {
            matches!(
                record,
                Record::Streams {
                    record: StreamsRecord::Topology(Some(_)),
                    ..
                }
            )
        };
        let outcome = if records.iter().any(is_topology) {
            WriteOutcome::Failed(WriteError::Invalid)
        } else {
            WriteOutcome::Committed
        };
        fixture.complete_write(0, outcome);
    }
    assert!(matches!(
        fixture.response(to),
        Some(Reply::StreamsHeartbeat(Err(Refusal::InvalidTopology(_))))
    ));
    assert_eq!(fixture.fail_over().streams_state(), "Empty");
    assert_eq!(fixture.streams(joining("b")).unwrap().tasks, Some(tasks("A0 A1")));
}

#[test]
fn an_empty_group_migrates_from_the_classic_protocol_and_back_with_its_offsets() {
    let mut fixture = shard();
    fixture.request(Request::Commit(commit(0, 42)));
    let member = fixture.stable_group("classic");
    assert_eq!(fixture.streams(joining("a")), Err(Refusal::OtherGroupType));
    fixture.leave(&[&member]);
    fixture.expect_tasks(joining("a"), 2, "A0 A1");
    assert_eq!(fixture.fail_over().streams_state(), "Stable");
    let to = fixture.send(Request::Join(join("classic", "")));
    assert_eq!(fixture.join_error(to).0, Refusal::InconsistentProtocol);
    assert_eq!(
        fixture.call(consumer_fixture::joining("c")),
        Err(Refusal::GroupNotFound)
    );

    fixture.streams(beat("a", -1)).unwrap();
    fixture.request(Request::Join(join("classic", "")));
    assert!(!has_streams_records(&fixture));
    assert_eq!(fixture.fail_over().fetch_offset(0), Some(42));
}

#[test]
fn an_empty_group_is_deleted_or_expires_with_all_its_records() {
    for expires in [false, true] {
        let mut fixture = shard();
        fixture.request(Request::Commit(commit(0, 42)));
        fixture.streams(joining("a")).unwrap();
        let delete = Request::Delete(GROUP.into());
        assert_eq!(
            fixture.request(delete.clone()),
            Reply::Delete(Err(Refusal::NonEmptyGroup))
        );
        let in_use = fixture.request(Request::DeleteOffsets(GROUP.into(), vec![("t".into(), 0)]));
        assert_eq!(
            in_use,
            Reply::DeleteOffsets(Ok(vec![Err(Refusal::SubscribedToTopic)]))
        );
        fixture.streams(beat("a", -1)).unwrap();
        if expires {
            fixture.advance(7 * 24 * 3600 + 600);
        } else {
            fixture.send(delete);
        }
        fixture.commit_writes();
        assert_eq!(compact(&fixture.log), []);
    }
}
