//! Tests of when a consumer group computes a target assignment: topics, regular expressions, settings and jobs.

use std::time::Duration;

use ids::BrokerId;
use metadata::record::{ConfigResource, Record};

use super::consumer_fixture::{ack, beat, joining, pair, shard, shard_with};
use crate::testing::fixture::{Fixture, GROUP};
use crate::testing::images::{partition, partition_created, topic_created};
use crate::{Assignor, ConsumerHeartbeat, Refusal};

fn config(resource: ConfigResource, key: &str, value: &str) -> Record {
    Record::ConfigChanged {
        resource,
        key: key.to_owned(),
        value: Some(value.to_owned()),
    }
}

fn group_config(key: &str, value: &str) -> Record {
    config(ConfigResource::Group(GROUP.to_owned()), key, value)
}

fn with_assignor(name: &str, request: ConsumerHeartbeat) -> ConsumerHeartbeat {
    ConsumerHeartbeat {
        assignor: Some(name.to_owned()),
        ..request
    }
}

fn lookups(fixture: &mut Fixture, request: ConsumerHeartbeat) -> Vec<String> {
    fixture.call(request).unwrap().regexes_to_resolve
}

/// Returns a group in epoch 3 whose only member has `u` by a regular expression.
fn by_regex() -> Fixture {
    let mut fixture = shard_with(|settings| settings.regex_refresh_interval = Duration::from_secs(30));
    assert_eq!(
        lookups(&mut fixture, joining("a").topics(&[]).regex("u.*")),
        ["u.*"]
    );
    fixture.resolve("u.*", &["u"]);
    assert_eq!(fixture.progress(beat("a", 2)), (3, Some(vec![0, 1])));
    fixture
}

/// Returns a group whose first member waits for an offloaded job.
fn offloading() -> Fixture {
    let mut fixture = shard_with(|settings| settings.offload_size_min = 1);
    assert_eq!(fixture.progress(joining("a").instance("i")), (1, Some(vec![])));
    fixture
}

/// G-33
#[test]
fn only_a_change_of_a_subscribed_topic_bumps_the_epoch() {
    let mut fixture = pair();

    fixture.change_image([partition_created(2, 2, &[1])]);
    assert_eq!(fixture.progress(beat("a", 3)), (3, None));
    fixture.change_image([partition_created(1, 4, &[1])]);
    assert_eq!(fixture.progress(beat("a", 3)), (4, Some(vec![0, 1, 4])));
}

#[test]
fn a_recreated_topic_is_revoked_and_then_assigned_under_its_new_id() {
    let mut fixture = pair();
    let deleted = Record::TopicDeleted {
        topic: partition(1, 0).topic,
    };

    fixture.change_image([deleted, topic_created(3, "t"), partition_created(3, 0, &[1])]);

    assert_eq!(fixture.progress(beat("a", 3)), (3, Some(vec![])));
    assert_eq!(
        fixture.call(ack("a", 3, &[])).unwrap().assignment,
        Some([partition(3, 0)].into())
    );
}

#[test]
fn members_get_the_partitions_in_their_racks() {
    let mut fixture = shard();
    for (member, rack) in [("a", "rack-2"), ("b", "rack-1")] {
        fixture
            .call(ConsumerHeartbeat {
                rack: Some(rack.to_owned()),
                ..joining(member).topics(&["u"])
            })
            .unwrap();
    }

    assert_eq!(fixture.progress(beat("a", 2)), (2, Some(vec![1])));
}

/// G-38
#[test]
fn names_and_a_regex_add_up_and_the_empty_regex_ends_it() {
    let mut fixture = by_regex();

    assert_eq!(
        fixture.progress(beat("a", 3).topics(&["t"])),
        (4, Some(vec![0, 1, 2, 3, 0, 1]))
    );
    assert_eq!(
        fixture.progress(beat("a", 4).regex("")),
        (4, Some(vec![0, 1, 2, 3]))
    );
}

/// G-38
#[test]
fn a_new_topic_causes_a_lookup_at_most_every_10_seconds() {
    let mut fixture = by_regex();
    fixture.change_image([topic_created(3, "u2"), partition_created(3, 0, &[1])]);

    fixture.advance(9);
    assert!(lookups(&mut fixture, beat("a", 3)).is_empty());
    fixture.advance(1);
    assert_eq!(lookups(&mut fixture, beat("a", 3)), ["u.*"]);

    fixture.resolve("u.*", &["u", "u2"]);
    assert_eq!(fixture.progress(beat("a", 3)), (4, Some(vec![0, 1, 0])));
}

#[test]
fn a_regex_is_refreshed_at_its_interval_and_equal_matches_change_nothing() {
    let mut fixture = by_regex();

    fixture.advance(29);
    assert!(lookups(&mut fixture, beat("a", 3)).is_empty());
    fixture.advance(1);
    assert_eq!(lookups(&mut fixture, beat("a", 3)), ["u.*"]);

    fixture.resolve("u.*", &["u"]);
    fixture.resolve("unsubscribed", &["t"]);
    assert_eq!(fixture.summary(), ("Stable", 3, 1));
}

#[test]
fn a_new_coordinator_keeps_the_matches_of_a_regex() {
    assert_eq!(by_regex().fail_over().progress(beat("a", 3)), (3, None));
}

/// G-30
#[test]
fn a_full_group_admits_only_its_members_and_their_static_successors() {
    let mut fixture = shard_with(|settings| settings.members_max = 1);
    fixture.call(joining("a").instance("i")).unwrap();

    assert_eq!(fixture.call(joining("b")), Err(Refusal::ConsumerGroupFull));
    fixture.call(joining("a").instance("i")).unwrap();
    fixture.call(beat("a", -2).instance("i")).unwrap();
    fixture.call(joining("b").instance("i")).unwrap();
}

/// G-33, G-34
#[test]
fn the_assignor_that_most_members_name_is_used_and_a_tie_goes_to_the_default() {
    let mut fixture = pair();
    let mut vote = |name, member| {
        fixture.call(with_assignor(name, beat(member, 3))).unwrap();
        let group = fixture.consumer_group().unwrap();
        (group.assignor, group.epoch.0)
    };

    assert_eq!(vote("range", "a"), (Assignor::Range, 4));
    assert_eq!(vote("uniform", "b"), (Assignor::Uniform, 5));
}

#[test]
fn only_the_configured_assignors_are_available() {
    let mut fixture = shard_with(|settings| {
        settings.default_assignor = Assignor::Range;
        settings.other_assignor = None;
    });

    assert_eq!(
        fixture.call(with_assignor("uniform", joining("a"))),
        Err(Refusal::UnsupportedAssignor)
    );
    fixture.call(joining("a")).unwrap();
    assert_eq!(fixture.consumer_group().unwrap().assignor, Assignor::Range);
}

/// G-37
#[test]
fn the_group_overrides_the_broker_which_overrides_the_cluster_and_the_file() {
    let mut fixture = shard_with(|settings| {
        settings.broker = BrokerId(2);
        settings.defaults.heartbeat_interval = Duration::from_secs(6);
    });
    let mut interval_after = |change| {
        fixture.change_image([change]);
        fixture.call(joining("a")).unwrap().interval.as_secs()
    };
    let key = "group.consumer.heartbeat.interval.ms";

    assert_eq!(
        interval_after(config(ConfigResource::Broker(BrokerId(1)), key, "1000")),
        6
    );
    assert_eq!(
        interval_after(config(ConfigResource::ClusterDefault, key, "7000")),
        7
    );
    assert_eq!(
        interval_after(config(ConfigResource::Broker(BrokerId(2)), key, "8000")),
        8
    );
    assert_eq!(
        interval_after(group_config("consumer.heartbeat.interval.ms", " 9000 ")),
        9
    );
}

#[test]
fn the_session_timeout_is_configurable() {
    let by_file = shard_with(|settings| settings.defaults.session_timeout = Duration::from_secs(50));
    let mut by_group = shard();
    by_group.change_image([group_config("consumer.session.timeout.ms", "50000")]);

    for mut fixture in [by_file, by_group] {
        fixture.call(joining("a")).unwrap();
        fixture.advance(49);
        assert_eq!(fixture.summary(), ("Stable", 2, 1));
        fixture.advance(1);
        assert_eq!(fixture.summary(), ("Empty", 3, 0));
    }
}

/// G-33
#[test]
fn joins_within_the_assignment_interval_share_one_target_assignment() {
    let by_file = shard_with(|settings| settings.defaults.assignment_interval = Duration::from_secs(2));
    let mut by_group = shard();
    by_group.change_image([group_config("consumer.assignment.interval.ms", "2000")]);

    for mut fixture in [by_file, by_group] {
        fixture.call(joining("a")).unwrap();
        assert_eq!(fixture.progress(joining("b")), (2, Some(vec![])));
        fixture.advance(1);
        assert_eq!(fixture.progress(joining("c")), (2, Some(vec![])));
        assert_eq!(fixture.summary(), ("Assigning", 4, 3));
        fixture.advance(1);
        assert_eq!(fixture.summary(), ("Reconciling", 4, 3));
    }
}

#[test]
fn a_job_is_offloaded_if_members_and_partitions_reach_the_minimum_and_offloading_is_on() {
    let jobs = |size_min, is_on, changes: &[Record]| {
        let mut fixture = shard_with(|settings| {
            settings.offload_size_min = size_min;
            settings.defaults.offloads_assignor = is_on;
        });
        fixture.change_image(changes.to_vec());
        fixture.call(joining("a")).unwrap();
        fixture.jobs.len()
    };
    let key = "consumer.assignor.offload.enable";

    assert_eq!(
        (jobs(5, true, &[]), jobs(6, true, &[]), jobs(5, false, &[])),
        (1, 0, 0)
    );
    assert_eq!(jobs(5, true, &[group_config(key, "false")]), 0);
    assert_eq!(jobs(5, false, &[group_config(key, "TRUE")]), 1);
}

#[test]
fn a_member_that_joins_during_a_job_is_assigned_by_the_next_job() {
    let mut fixture = offloading();
    fixture.call(joining("b")).unwrap();
    assert_eq!(fixture.jobs.len(), 1);

    fixture.run_job();
    assert_eq!(fixture.summary(), ("Assigning", 3, 2));
    fixture.run_job();

    assert_eq!(fixture.progress(beat("b", 1)), (3, Some(vec![2, 3])));
}

#[test]
fn the_partitions_of_a_member_that_leaves_during_a_job_are_assigned_by_the_next_job() {
    let mut fixture = offloading();
    fixture.call(joining("b")).unwrap();
    fixture.call(beat("a", -1)).unwrap();

    fixture.run_job();
    fixture.run_job();

    assert_eq!(fixture.progress(beat("b", 1)), (4, Some(vec![0, 1, 2, 3])));
}

#[test]
fn a_job_is_discarded_if_the_group_becomes_empty() {
    let mut fixture = offloading();
    fixture.call(beat("a", -1)).unwrap();

    fixture.run_job();

    assert_eq!(fixture.pending, []);
    assert_eq!(fixture.summary(), ("Empty", 3, 0));
}

#[test]
fn a_job_is_repeated_if_a_static_member_is_replaced() {
    let mut fixture = offloading();
    fixture.call(beat("a", -2).instance("i")).unwrap();
    fixture.call(joining("b").instance("i")).unwrap();

    fixture.run_job();
    fixture.run_job();

    assert_eq!(fixture.progress(beat("b", 1)), (2, Some(vec![0, 1, 2, 3])));
}

#[test]
fn a_new_coordinator_repeats_an_unfinished_job() {
    let mut fixture = offloading().fail_over();

    fixture.call(beat("a", 1)).unwrap();
    fixture.run_job();

    assert_eq!(fixture.progress(beat("a", 1)), (2, Some(vec![0, 1, 2, 3])));
}
