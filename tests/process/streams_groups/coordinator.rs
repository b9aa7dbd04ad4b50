//! Streams groups on real brokers: internal topics, ACLs, feature levels, the CLI and the console.
#![cfg(feature = "ci")]

use harness::cluster::{Cluster, ClusterBuilder};
use harness::console::Console;
use harness::orders::brokers;
use harness::raw::{Connection, NewTopic};
use harness::session::run;
use harness::{clients, queries};
use wire::ErrorCode;
use wire::messages::StreamsGroupDescribeRequest;
use wire::messages::streams_group_heartbeat::TaskOffset;

use super::member::StreamsMember;

fn builder() -> ClusterBuilder {
    brokers(1)
        .set("group.streams.initial.rebalance.delay.ms", 0)
        .set("group.streams.assignment.interval.ms", 0)
}

#[track_caller]
fn expect_output(cluster: &Cluster, line: &str, parts: &[&str]) {
    let output = clients::millrace_command(&cluster.bootstrap(), line)
        .unwrap()
        .output()
        .unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(parts.iter().all(|part| text.contains(part)), "{text}");
}

#[test]
fn a_group_reports_why_it_is_not_ready_and_then_shows_its_tasks() {
    let cluster = builder()
        .set("group.streams.num.standby.replicas", 1)
        .set("group.streams.max.size", 2)
        .start()
        .unwrap();
    let bootstrap = cluster.bootstrap();
    let mut unreplicable = StreamsMember::new(&bootstrap, "wide", "w");
    unreplicable.request.topology.as_mut().unwrap().subtopologies[1].state_changelog_topics[0]
        .replication_factor = 3;
    let mut first = StreamsMember::new(&bootstrap, "app", "a");
    first.wait_for_status(1, "orders").unwrap();
    expect_output(
        &cluster,
        "explain group app",
        &["source topics do not exist: orders", "millrace topic create"],
    );
    expect_output(
        &cluster,
        "group describe app",
        &["NotReady", "not ready: source topics"],
    );

    queries::create_topic(&bootstrap, NewTopic::new("orders", 2, 1)).unwrap();
    unreplicable
        .wait_for_status(3, "cannot create wide-totals-changelog")
        .unwrap();
    expect_output(
        &cluster,
        "explain group wide --json",
        &["missing_internal_topics", "replication factor"],
    );
    first.wait_for_tasks(4).unwrap();
    expect_output(&cluster, "config get topic:app-totals-changelog", &["compact"]);

    move_a_task_to_a_second_member(&cluster, &mut first);
}

fn move_a_task_to_a_second_member(cluster: &Cluster, first: &mut StreamsMember) {
    let bootstrap = cluster.bootstrap();
    let mut second = StreamsMember::new(&bootstrap, "app", "b");
    second.heartbeat().unwrap();
    let offset = |offset| {
        Some(vec![TaskOffset {
            subtopology_id: "1".to_owned(),
            partition: 1,
            offset,
        }])
    };
    (second.request.task_offsets, second.request.task_end_offsets) = (offset(5), offset(50_005));
    second.heartbeat().unwrap();
    first.heartbeat().unwrap();
    expect_output(
        cluster,
        "explain group app",
        &[
            "restores the state of task 1_1",
            "lag of 50000",
            "has not revoked orders:1",
        ],
    );
    expect_output(
        cluster,
        "group describe app",
        &["type streams", "active 0_1, standby 1_0, warm-up 1_1"],
    );
    let console = Console::start(&bootstrap, &[]).unwrap();
    console
        .session()
        .unwrap()
        .wait_for("/group?name=app", "warm-up 1_1")
        .unwrap();
    let third = StreamsMember::new(&bootstrap, "app", "c").heartbeat().unwrap();
    assert_eq!(third.error_code, ErrorCode::GROUP_MAX_SIZE_REACHED);

    second.request.task_offsets = offset(50_000);
    second.heartbeat().unwrap();
    first.wait_for_tasks(2).unwrap();
    first.heartbeat().unwrap();
    second.wait_for_tasks(2).unwrap();
}

#[test]
fn a_streams_group_needs_its_feature_level_and_blocks_a_safe_downgrade() {
    let cluster = builder().start().unwrap();
    let bootstrap = cluster.bootstrap();
    let mut member = StreamsMember::new(&bootstrap, "app", "a");
    let join = member.request.clone();
    member.heartbeat().unwrap();
    let downgrade = "features downgrade --feature streams.version=0";
    run(&cluster, downgrade).expect_exit(1, "streams groups with members would stop working: app");
    run(&cluster, &format!("{downgrade} --unsafe")).success();

    let mut waiting = Connection::open(&bootstrap)
        .unwrap()
        .with_client_id("waiting-app");
    let rejected = waiting.call(1, &join).unwrap();
    assert!(
        rejected
            .error_message
            .unwrap()
            .contains("needs streams.version 1")
    );
    expect_output(
        &cluster,
        "features upgrade --what-if",
        &["client waiting-app at 127.0.0.1 (unknown library) is rejected now"],
    );
    run(&cluster, "features upgrade").success();
    member.leave().unwrap();
    run(&cluster, "group delete app").success();
    run(&cluster, downgrade).success();
}

#[test]
fn a_member_needs_to_describe_every_topic_and_to_create_the_internal_ones() {
    let cluster = builder()
        .authorizer()
        .set("allow.everyone.if.no.acl.found", true)
        .start()
        .unwrap();
    let bootstrap = cluster.bootstrap();
    let allow = |rest: &str| run(&cluster, &format!("acl add --allow {rest}")).success();
    queries::create_topic(&bootstrap, NewTopic::new("orders", 1, 1)).unwrap();
    let mut member = StreamsMember::new(&bootstrap, "app", "a");
    allow("User:ANONYMOUS --to alter,describe,cluster-action --cluster");
    allow("User:other --to all --topic app-totals-changelog");
    assert_eq!(
        member.heartbeat().unwrap().error_code,
        ErrorCode::TOPIC_AUTHORIZATION_FAILED
    );

    allow("User:ANONYMOUS --to describe --topic app-totals-changelog");
    member
        .wait_for_status(
            3,
            "cannot create app-totals-changelog: the application is not authorized",
        )
        .unwrap();
    allow("User:ANONYMOUS --to create --topic app-totals-changelog");
    member.wait_for_tasks(2).unwrap();

    member.send_description().unwrap();
    let describe = || {
        let request = StreamsGroupDescribeRequest {
            group_ids: vec!["app".to_owned()],
            include_topology_description: true,
            ..Default::default()
        };
        let group = Connection::open(&bootstrap)
            .unwrap()
            .call(1, &request)
            .unwrap()
            .groups
            .remove(0);
        (
            group.error_code,
            group
                .topology_description
                .map(|description| description.subtopologies[0].nodes.len()),
        )
    };
    assert_eq!(describe(), (ErrorCode::NONE, Some(2)));
    allow("User:other --to all --topic totals");
    assert_eq!(describe(), (ErrorCode::TOPIC_AUTHORIZATION_FAILED, None));
}
