//! Members of streams groups: joins, handovers, warm-up tasks, static members and statuses.

use std::time::Duration;

use bytes::Bytes;
use metadata::record::{ConfigResource, Record};

use crate::testing::fixture::{Fixture, GROUP, commit};
use crate::testing::streams_fixture::*;
use crate::{
    Generation, OffsetCommit, Refusal, Reply, Request, StreamsHeartbeat, StreamsStatus, Topology,
    TopologyDescriptionUpdate, UserEndpoint,
};

fn configure(fixture: &mut Fixture, key: &str, value: &str) {
    fixture.change_image([Record::ConfigChanged {
        resource: ConfigResource::Group(GROUP.to_owned()),
        key: format!("streams.{key}"),
        value: Some(value.to_owned()),
    }]);
}

fn with_lag(heartbeat: StreamsHeartbeat, lag: i64) -> StreamsHeartbeat {
    StreamsHeartbeat {
        task_offsets: Some([(task(1), 50_000 - lag)].into()),
        task_end_offsets: Some([(task(1), 50_000)].into()),
        ..heartbeat
    }
}

/// Returns a group in epoch 3, in which `b` warms up task 1.
fn warming_up() -> Fixture {
    let mut fixture = shard();
    configure(&mut fixture, "num.warmup.replicas", "1");
    fixture.expect_tasks(joining("a"), 2, "A0 A1");
    fixture.expect_tasks(joining("b"), 3, "W1");
    fixture.expect_tasks(beat("a", 2), 3, "A0 A1");
    fixture
}

#[test]
fn an_active_task_moves_only_after_its_revocation_and_stays_as_a_standby() {
    let mut fixture = shard();
    configure(&mut fixture, "num.standby.replicas", "1");
    fixture.expect_tasks(joining("a"), 2, "A0 A1");
    fixture.expect_tasks(joining("b"), 3, "S0");
    fixture.expect_tasks(beat("a", 2), 2, "A0 S1");
    fixture.expect_tasks(ack("a", 2, "A0 A1"), 2, "A0 S1");
    let waiting = fixture.streams(beat("b", 3)).unwrap();
    assert_eq!(
        (waiting.tasks, waiting.interval),
        (None, Duration::from_millis(500))
    );
    assert_eq!(fixture.streams_state(), "Reconciling");
    fixture.expect_tasks(ack("a", 2, "A0 S1"), 3, "A0 S1");
    fixture.expect_tasks(beat("b", 3), 3, "S0 A1");
    assert_eq!(fixture.streams_state(), "Stable");
}

#[test]
fn a_standby_waits_for_the_other_thread_of_its_process() {
    let mut fixture = shard_with(|settings| settings.defaults.standby_replicas = 1);
    fixture.expect_tasks(joining("a1"), 2, "A0 A1");
    fixture.expect_tasks(joining("a2"), 3, "");
    fixture.expect_tasks(joining("b1"), 4, "S0 S1");
    fixture.expect_tasks(joining("b2"), 5, "");
    fixture.expect_tasks(beat("b1", 4), 4, "S1");
    fixture.expect_tasks(beat("b2", 5), 5, "-");
    fixture.expect_tasks(ack("b1", 4, "S1"), 5, "S1");
    fixture.expect_tasks(beat("b2", 5), 5, "S0");
}

#[test]
fn a_warm_up_task_becomes_active_once_its_lag_is_acceptable() {
    let mut fixture = warming_up();
    fixture.expect_tasks(with_lag(beat("b", 3), 10_001), 3, "-");
    configure(&mut fixture, "acceptable.recovery.lag", "10001");
    fixture.expect_tasks(beat("b", 3), 4, "W1");
    fixture.expect_tasks(beat("a", 3), 3, "A0");
    fixture.expect_tasks(ack("a", 3, "A0"), 4, "A0");
    fixture.expect_tasks(beat("b", 4), 4, "A1");
}

#[test]
fn a_warm_up_task_without_a_reported_lag_does_not_block_its_move() {
    let mut fixture = warming_up();
    configure(&mut fixture, "task.offset.interval.ms", "15000");
    fixture.advance(29);
    fixture.expect_tasks(beat("b", 3), 3, "-");
    fixture.advance(1);
    fixture.expect_tasks(beat("b", 3), 4, "W1");

    let mut fixture = shard_with(|settings| settings.defaults.warmup_replicas = 2);
    fixture.expect_tasks(joining("a"), 2, "A0 A1");
    fixture.expect_tasks(
        StreamsHeartbeat {
            is_old_client: true,
            ..joining("b")
        },
        3,
        "",
    );
}

#[test]
fn the_first_assignment_and_later_ones_wait_for_their_delays() {
    let mut fixture = shard();
    configure(&mut fixture, "initial.rebalance.delay.ms", "3000");
    configure(&mut fixture, "assignment.interval.ms", "2000");
    configure(&mut fixture, "heartbeat.interval.ms", "7000");
    let joined = fixture.streams(joining("a")).unwrap();
    assert_eq!(
        joined.statuses,
        [StreamsStatus::AssignmentDelayed(
            "streams.initial.rebalance.delay.ms"
        )]
    );
    assert_eq!(
        (joined.interval.as_secs(), fixture.streams_state()),
        (7, "Assigning")
    );
    fixture.advance(3);
    fixture.expect_tasks(beat("a", 1), 2, "A0 A1");
    let joined = fixture.streams(joining("b")).unwrap();
    assert_eq!(
        joined.statuses,
        [StreamsStatus::AssignmentDelayed("streams.assignment.interval.ms")]
    );
    let running = fixture.streams(beat("a", 2)).unwrap();
    assert_eq!(running.statuses, [], "a member with tasks keeps processing");
    fixture.advance(2);
    fixture.expect_tasks(beat("a", 2), 2, "A0");
}

#[test]
fn silent_members_and_members_that_do_not_revoke_are_removed() {
    let mut fixture = shard();
    configure(&mut fixture, "session.timeout.ms", "50000");
    fixture.expect_tasks(joining("a"), 2, "A0 A1");
    fixture.expect_tasks(joining("b"), 3, "");
    fixture.expect_tasks(beat("a", 2), 2, "A0");
    fixture.advance(20);
    assert_eq!(fixture.streams(beat("a", 2)), Err(Refusal::UnknownMember));
    fixture.expect_tasks(beat("b", 3), 4, "A0 A1");
    fixture.advance(49);
    assert_eq!(fixture.streams_state(), "Stable");
    fixture.advance(1);
    assert_eq!(fixture.streams_state(), "Empty");
}

#[test]
fn a_member_that_missed_a_response_gets_it_again_and_any_other_epoch_is_fenced() {
    let mut fixture = shard().with_streams_pair();
    fixture.expect_tasks(ack("a", 2, "A0"), 3, "A0");
    fixture.expect_tasks(ack("b", 3, ""), 3, "A1");
    for heartbeat in [
        beat("a", 2),
        ack("a", 2, "A0 A1"),
        beat("a", 4),
        ack("a", 1, "A0"),
    ] {
        assert_eq!(fixture.streams(heartbeat), Err(Refusal::FencedMemberEpoch));
    }
    assert!(matches!(
        fixture.streams(ack("a", 3, "A2")),
        Err(Refusal::InvalidRequest(_))
    ));
}

#[test]
fn a_static_member_gets_its_tasks_back_without_a_rebalance_even_in_a_full_group() {
    let is_static = |heartbeat| StreamsHeartbeat {
        instance: Some("i".into()),
        ..heartbeat
    };
    let mut fixture = shard_with(|settings| settings.members_max = 1);
    fixture.expect_tasks(is_static(joining("a1")), 2, "A0 A1");
    assert_eq!(fixture.streams(joining("b")), Err(Refusal::StreamsGroupFull));
    assert_eq!(
        fixture.streams(is_static(joining("a2"))),
        Err(Refusal::UnreleasedInstance)
    );
    fixture.expect_tasks(is_static(beat("a1", -2)), -2, "-");
    fixture.expect_tasks(is_static(joining("a2")), 2, "A0 A1");
    assert_eq!(
        fixture.streams(is_static(beat("a1", 2))),
        Err(Refusal::FencedInstance)
    );
}

#[test]
fn a_member_that_returns_in_another_process_waits_for_the_tasks_that_this_process_has() {
    let is_static = |heartbeat| StreamsHeartbeat {
        instance: Some("i".into()),
        ..heartbeat
    };
    for returning in ["a", "another"] {
        let mut fixture = shard();
        configure(&mut fixture, "num.standby.replicas", "1");
        fixture.expect_tasks(is_static(joining("a")), 2, "A0 A1");
        fixture.expect_tasks(joining("b"), 3, "S0");
        fixture.expect_tasks(is_static(beat("a", -2)), -2, "-");

        let back = StreamsHeartbeat {
            process: Some("b".to_owned()),
            ..is_static(joining(returning))
        };

        let assigned = fixture.streams(back).unwrap().tasks.unwrap();
        assert!(!assigned.contains_key(&task(0)), "{assigned:?}");
    }
}

#[test]
fn task_offsets_are_kept_while_a_topic_is_missing() {
    let mut fixture = shard();
    let mut waiting = with_lag(joining("a"), 0);
    waiting.topology.as_mut().unwrap().subtopologies[0].source_topics = vec!["missing".into()];

    fixture.streams(waiting).unwrap();

    let members = fixture.streams_group().unwrap().members;
    assert_eq!(members[0].task_offsets, [(task(1), 50_000)].into());
}

#[test]
fn a_member_cannot_rejoin_with_another_instance_id() {
    let join_as = |instance: &str| StreamsHeartbeat {
        instance: Some(instance.into()),
        ..joining("a")
    };
    let mut fixture = shard();
    fixture.streams(join_as("i")).unwrap();

    assert!(matches!(
        fixture.streams(join_as("j")),
        Err(Refusal::InvalidRequest(_))
    ));
    assert!(fixture.streams(join_as("i")).is_ok());
}

#[test]
fn an_old_epoch_may_commit_only_for_tasks_that_have_been_active_since() {
    let mut fixture = shard().with_streams_pair();
    let mut try_commit = |member: &str, epoch, partition| {
        let request = OffsetCommit {
            member: member.into(),
            generation: Generation(epoch),
            supports_member_epoch: true,
            ..commit(partition, 7)
        };
        match fixture.request(Request::Commit(request)) {
            Reply::Commit(result) => result.err(),
            other => panic!("{other:?}"),
        }
    };
    assert_eq!([try_commit("a", 2, 0), try_commit("b", 3, 1)], [None, None]);
    for (member, epoch, partition) in [("a", 2, 1), ("b", 2, 1), ("a", 4, 0)] {
        assert_eq!(
            try_commit(member, epoch, partition),
            Some(Refusal::StaleMemberEpoch)
        );
    }
    assert_eq!(try_commit("", -1, 0), Some(Refusal::UnknownMember));
}

#[test]
fn a_shutdown_request_reaches_all_members_and_ends_with_the_last_one() {
    let mut fixture = shard().with_streams_pair();
    fixture
        .streams(StreamsHeartbeat {
            requests_shutdown: true,
            ..beat("a", -1)
        })
        .unwrap();
    assert_eq!(
        fixture.streams(beat("b", 3)).unwrap().statuses,
        [StreamsStatus::ShutdownApplication("a".into())]
    );
    fixture.streams(beat("b", -1)).unwrap();
    assert_eq!(fixture.streams(joining("c")).unwrap().statuses, []);
}

#[test]
fn the_first_topology_stays_and_members_learn_what_they_lack() {
    let of_epoch = |member, epoch| StreamsHeartbeat {
        topology: Some(Topology { epoch, ..topology() }),
        ..joining(member)
    };
    let mut fixture = shard();
    configure(&mut fixture, "rack.aware.assignment.tags", "zone, rack");
    let tagged = StreamsHeartbeat {
        tags: Some([("zone".to_owned(), "x".to_owned())].into()),
        ..of_epoch("a", 1)
    };
    assert_eq!(
        fixture.streams(tagged).unwrap().statuses,
        [StreamsStatus::MissingClientTags(vec!["rack".to_owned()])]
    );
    let stale = StreamsHeartbeat {
        is_old_client: true,
        ..of_epoch("b", 0)
    };
    assert_eq!(
        fixture.streams(stale).unwrap().statuses,
        [StreamsStatus::StaleTopology(1)]
    );
    assert!(matches!(
        fixture.streams(of_epoch("c", 2)),
        Err(Refusal::InvalidRequest(_))
    ));
}

#[test]
fn endpoints_are_sent_when_they_change_and_keep_their_epoch_in_a_failover() {
    let endpoint = UserEndpoint {
        host: "h".to_owned(),
        port: 80,
    };
    let mut fixture = shard();
    let joined = fixture
        .streams(StreamsHeartbeat {
            endpoint: Some(endpoint),
            ..joining("a")
        })
        .unwrap();
    assert_eq!(joined.endpoints.unwrap()[0].active, [("t".into(), vec![0, 1])]);
    let up_to_date = StreamsHeartbeat {
        endpoints_epoch: joined.endpoints_epoch,
        ..beat("a", 2)
    };
    let mut fixture = fixture.fail_over();
    assert_eq!(fixture.streams(up_to_date.clone()).unwrap().endpoints, None);
    fixture.streams(joining("b")).unwrap();
    assert_eq!(
        fixture.streams(up_to_date).unwrap().endpoints.unwrap()[0].active,
        [("t".into(), vec![0])]
    );
}

#[test]
fn one_member_at_a_time_gets_a_request_for_the_topology_description() {
    let update = |size| {
        Request::UpdateTopologyDescription(TopologyDescriptionUpdate {
            group: GROUP.into(),
            member: "a".into(),
            topology_epoch: 0,
            description: Bytes::from(vec![0; size]),
        })
    };
    let is_asked = |fixture: &mut Fixture| fixture.streams(beat("b", 3)).unwrap().requests_description;
    let mut fixture = shard().with_streams_pair();
    assert!(!is_asked(&mut fixture));
    fixture.advance(30);
    assert!(is_asked(&mut fixture));
    let rejected = Reply::UpdateTopologyDescription(Err(Refusal::DescriptionTooLarge));
    assert_eq!(fixture.request(update(2 << 20)), rejected);
    fixture.request(update(3));
    assert_eq!(
        fixture
            .streams_group()
            .unwrap()
            .topology_description
            .unwrap()
            .len(),
        3
    );
    assert!(is_asked(&mut fixture.fail_over()));
}
