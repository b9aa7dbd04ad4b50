//! The consumer rebalance protocol (KIP-848): ACLs, configs, the switches that disable it, and metrics.
#![cfg(feature = "ci")]

use std::time::Duration;

use anyhow::ensure;
use harness::cluster::{Cluster, ClusterBuilder, broker};
use harness::raw::admin::{ConfigOp, resource};
use harness::raw::consumer_groups::ConsumerMember;
use harness::raw::{Connection, NewTopic};
use harness::{http_probe, queries, wait};
use wire::ErrorCode;
use wire::messages::create_acls::{AclCreation, CreateAclsRequest};
use wire::messages::update_features::{FeatureUpdateKey, UpdateFeaturesRequest};

use super::fixture::{GROUP, HEARTBEAT_INTERVAL, builder, member, start};

/// Shorter than the default session timeout of 45 s, so that no wait succeeds because of that timer.
const TIMEOUT: Duration = Duration::from_secs(30);
const DISABLED_LOG_LINE: &str = "asked for the consumer rebalance protocol";

// Kafka's codes in ACLs.
const TOPIC_RESOURCE: i8 = 2;
const GROUP_RESOURCE: i8 = 3;
const LITERAL: i8 = 3;
const ALLOW: i8 = 3;
const READ: i8 = 3;
const ALTER_CONFIGS: i8 = 11;
const DESCRIBE: i8 = 8;

/// Everything is allowed on a resource until it has its first ACL.
fn builder_with_authorizer() -> ClusterBuilder {
    builder(1)
        .authorizer()
        .set("allow.everyone.if.no.acl.found", true)
}

fn join_error(coordinator: &mut Connection, mut member: ConsumerMember) -> ErrorCode {
    member.try_heartbeat(coordinator).unwrap().error_code
}

/// Allows one operation to the tests' principal. The first ACL of a resource denies all other operations.
fn allow(connection: &mut Connection, (resource_type, name): (i8, &str), operation: i8) {
    let creations = vec![AclCreation {
        resource_type,
        resource_name: name.to_owned(),
        resource_pattern_type: LITERAL,
        principal: "User:ANONYMOUS".to_owned(),
        host: "*".to_owned(),
        operation,
        permission_type: ALLOW,
    }];
    let response = connection.call(1, &CreateAclsRequest { creations }).unwrap();
    assert_eq!(response.results[0].error_code, ErrorCode::NONE, "{response:?}");
}

/// Takes DESCRIBE on a topic away, and waits until the broker enforces that.
fn hide_topic(connection: &mut Connection, topic: &str) {
    // Unlike READ and WRITE, this operation does not imply DESCRIBE.
    allow(connection, (TOPIC_RESOURCE, topic), ALTER_CONFIGS);
    wait::until_equal(
        "the topic is hidden",
        TIMEOUT,
        ErrorCode::TOPIC_AUTHORIZATION_FAILED,
        || Ok(ErrorCode(connection.metadata(Some(&[topic]))?.topics[0].error)),
    )
    .unwrap();
}

fn wait_for_join_error(coordinator: &mut Connection, member: &ConsumerMember, expected: ErrorCode) {
    wait::until_equal("the response to a join", TIMEOUT, expected, || {
        Ok(join_error(coordinator, member.clone()))
    })
    .unwrap();
}

#[test]
fn a_heartbeat_needs_read_on_the_group() {
    let (_cluster, mut coordinator) = start(builder_with_authorizer());

    allow(&mut coordinator, (GROUP_RESOURCE, GROUP), DESCRIBE);
    wait_for_join_error(
        &mut coordinator,
        &member("one"),
        ErrorCode::GROUP_AUTHORIZATION_FAILED,
    );

    allow(&mut coordinator, (GROUP_RESOURCE, GROUP), READ);
    wait_for_join_error(&mut coordinator, &member("one"), ErrorCode::NONE);
}

#[test]
fn a_heartbeat_needs_describe_on_every_subscribed_topic() {
    let (_cluster, mut coordinator) = start(builder_with_authorizer());
    let member = ConsumerMember::new(GROUP, "one", &["orders", "salaries"]);

    hide_topic(&mut coordinator, "salaries");
    assert_eq!(
        join_error(&mut coordinator, member.clone()),
        ErrorCode::TOPIC_AUTHORIZATION_FAILED
    );

    allow(&mut coordinator, (TOPIC_RESOURCE, "salaries"), DESCRIBE);
    wait_for_join_error(&mut coordinator, &member, ErrorCode::NONE);
}

#[test]
fn a_regex_matches_only_topics_that_the_member_may_describe() {
    let (cluster, mut coordinator) = start(builder_with_authorizer());
    queries::create_topic(&cluster.bootstrap(), NewTopic::new("orders-secret", 1, 1)).unwrap();
    hide_topic(&mut coordinator, "orders-secret");

    let mut member = ConsumerMember::new(GROUP, "one", &[]).with_regex("orders.*");
    member.wait_for_partitions(&mut coordinator, 4).unwrap();

    let group = coordinator.stable_consumer_group(GROUP).unwrap();
    let target = group.members[0].target_assignment.topic_partitions.iter();
    assert_eq!(
        target.map(|topic| topic.topic_name.as_str()).collect::<Vec<_>>(),
        ["orders"]
    );
}

#[test]
fn a_group_with_a_hidden_topic_is_not_described() {
    let (_cluster, mut coordinator) = start(builder_with_authorizer());
    member("one").wait_for_partitions(&mut coordinator, 4).unwrap();
    assert_eq!(coordinator.stable_consumer_group(GROUP).unwrap().members.len(), 1);

    hide_topic(&mut coordinator, "orders");

    let group = coordinator.describe_consumer_group(GROUP).unwrap();
    assert_eq!(group.error_code, ErrorCode::TOPIC_AUTHORIZATION_FAILED);
    assert!(group.members.is_empty(), "{group:?}");
}

#[test]
fn group_configs_set_the_heartbeat_interval_and_session_timeout_of_one_group() {
    let (_cluster, mut coordinator) = start(builder(1));
    let (mut configured, mut other) = (member("one"), ConsumerMember::new("others", "one", &["orders"]));
    configured.wait_for_partitions(&mut coordinator, 4).unwrap();
    other.wait_for_partitions(&mut coordinator, 4).unwrap();

    let changes = [
        ("consumer.heartbeat.interval.ms", ConfigOp::Set("700")),
        ("consumer.session.timeout.ms", ConfigOp::Set("2000")),
    ];
    assert_eq!(
        coordinator
            .alter_config(resource::GROUP, GROUP, &changes)
            .unwrap(),
        0
    );

    wait::until_equal(
        "the group's heartbeat interval",
        TIMEOUT,
        Duration::from_millis(700),
        || configured.heartbeat(&mut coordinator),
    )
    .unwrap();
    assert_eq!(other.heartbeat(&mut coordinator).unwrap(), HEARTBEAT_INTERVAL);
    // From here on both members are silent, and `other` has been silent for longer.
    configured.heartbeat(&mut coordinator).unwrap();
    wait::until_equal(
        "the state after the session timeout",
        TIMEOUT,
        "Empty".to_owned(),
        || Ok(coordinator.describe_consumer_group(GROUP)?.group_state),
    )
    .unwrap();
    assert_eq!(
        join_error(&mut coordinator, configured),
        ErrorCode::UNKNOWN_MEMBER_ID
    );
    assert_eq!(other.heartbeat(&mut coordinator).unwrap(), HEARTBEAT_INTERVAL);
}

#[test]
fn a_full_group_rejects_new_members_until_one_leaves() {
    let (_cluster, mut coordinator) = start(builder(1).set("group.consumer.max.size", 2));
    let mut one = member("one");
    one.heartbeat(&mut coordinator).unwrap();
    member("two").heartbeat(&mut coordinator).unwrap();

    assert_eq!(
        join_error(&mut coordinator, member("three")),
        ErrorCode::GROUP_MAX_SIZE_REACHED
    );

    one.leave(&mut coordinator).unwrap();
    assert_eq!(join_error(&mut coordinator, member("three")), ErrorCode::NONE);
}

/// Tries to join five times, each time on a new connection, as a client that retries does.
fn repeated_join_errors(cluster: &Cluster) -> [ErrorCode; 5] {
    std::array::from_fn(|_| {
        join_error(
            &mut Connection::open(&cluster.bootstrap()).unwrap(),
            member("one"),
        )
    })
}

/// Stops the broker first, so that its log is complete.
fn count_disabled_log_lines(mut cluster: Cluster) -> usize {
    cluster.terminate(broker(1)).unwrap();
    let log = cluster.log(broker(1)).unwrap();
    log.lines()
        .filter(|line| line.contains(DISABLED_LOG_LINE))
        .count()
}

#[test]
fn the_protocol_is_unsupported_until_group_version_is_finalized() {
    let (cluster, mut coordinator) = start(builder(1).set("initial.feature.levels", "group.version=0"));
    assert_eq!(
        repeated_join_errors(&cluster),
        [ErrorCode::UNSUPPORTED_VERSION; 5]
    );

    let upgrade = UpdateFeaturesRequest {
        feature_updates: vec![FeatureUpdateKey {
            feature: "group.version".to_owned(),
            max_version_level: 1,
            ..Default::default()
        }],
        ..Default::default()
    };
    let response = coordinator.call(2, &upgrade).unwrap();
    assert_eq!(response.error_code, ErrorCode::NONE, "{response:?}");

    member("one").wait_for_partitions(&mut coordinator, 4).unwrap();
    assert_eq!(count_disabled_log_lines(cluster), 1);
}

#[test]
fn the_protocol_is_unsupported_if_the_broker_allows_only_classic() {
    let (cluster, _) = start(builder(1).set("group.coordinator.rebalance.protocols", "classic"));

    assert_eq!(
        repeated_join_errors(&cluster),
        [ErrorCode::UNSUPPORTED_VERSION; 5]
    );
    assert_eq!(count_disabled_log_lines(cluster), 1);
}

#[test]
fn metrics_count_consumer_groups_and_their_rebalances() {
    const GROUPS: &str = r#"kafka_server_group_coordinator_metrics_group_count{protocol="consumer"}"#;
    const STABLE: &str = r#"kafka_server_group_coordinator_metrics_consumer_group_count{state="stable"}"#;
    const REBALANCES: &str = "kafka_server_group_coordinator_metrics_consumer_group_rebalance_count_total";
    let (cluster, mut coordinator) = start(builder(1));
    let address = cluster.metrics_address(broker(1)).unwrap();
    let metric = |series| http_probe::value(&http_probe::scrape(&address)?.body, series);
    let wait_for_more_rebalances = |before: f64| {
        wait::until(REBALANCES, TIMEOUT, || {
            let now = metric(REBALANCES)?;
            ensure!(before < now, "it is still {now}");
            Ok(now)
        })
    };
    // A series may be absent until there is a group.
    assert_eq!(
        [GROUPS, STABLE, REBALANCES].map(|series| metric(series).unwrap_or(0.0)),
        [0.0; 3]
    );

    member("one").wait_for_partitions(&mut coordinator, 4).unwrap();
    wait::until_equal(GROUPS, TIMEOUT, 1.0, || metric(GROUPS)).unwrap();
    wait::until_equal(STABLE, TIMEOUT, 1.0, || metric(STABLE)).unwrap();
    let rebalances = wait_for_more_rebalances(0.0).unwrap();

    // The first member never revokes a partition, so the group keeps reconciling.
    member("two").heartbeat(&mut coordinator).unwrap();
    wait::until_equal(STABLE, TIMEOUT, 0.0, || metric(STABLE)).unwrap();
    wait_for_more_rebalances(rebalances).unwrap();
}
