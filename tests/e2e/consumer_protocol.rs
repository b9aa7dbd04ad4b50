//! The consumer rebalance protocol (KIP-848): a real client, ACLs, configs, the switches that disable it, and metrics.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Result, ensure};
use rdkafka::ClientConfig;
use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::message::Message;
use tests::cluster::{Cluster, ClusterBuilder, broker};
use tests::load::keyed::{self, KeyedProducer};
use tests::raw::Connection;
use tests::raw::admin::{ConfigOp, resource};
use tests::raw::consumer_groups::{CONSUMER_MEMBER, ConsumerMember};
use tests::raw::requests::NewTopic;
use tests::scenarios::transactions::{OFFSETS_TOPIC, brokers};
use tests::{http_probe, queries, wait};
use wire::ErrorCode;
use wire::messages::create_acls::{AclCreation, CreateAclsRequest};
use wire::messages::update_features::{FeatureUpdateKey, UpdateFeaturesRequest};

/// Shorter than the default session timeout of 45 s, so that no wait succeeds because of that timer.
const TIMEOUT: Duration = Duration::from_secs(30);
const GROUP: &str = "readers";
const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(200);
const DISABLED_LOG_LINE: &str = "asked for the consumer rebalance protocol";

// Kafka's codes in ACLs.
const TOPIC_RESOURCE: i8 = 2;
const GROUP_RESOURCE: i8 = 3;
const LITERAL: i8 = 3;
const ALLOW: i8 = 3;
const READ: i8 = 3;
const ALTER_CONFIGS: i8 = 11;
const DESCRIBE: i8 = 8;

fn builder(broker_count: u32) -> ClusterBuilder {
    brokers(broker_count)
        .set("group.consumer.min.heartbeat.interval.ms", 100)
        .set(
            "group.consumer.heartbeat.interval.ms",
            HEARTBEAT_INTERVAL.as_millis(),
        )
        .set("group.consumer.min.session.timeout.ms", 1_000)
        .set("group.consumer.assignment.interval.ms", 0)
}

/// Everything is allowed on a resource until it has its first ACL.
fn builder_with_authorizer() -> ClusterBuilder {
    builder(1)
        .set(
            "authorizer.class.name",
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        )
        .set("allow.everyone.if.no.acl.found", true)
}

/// Starts a cluster with the topic `orders` of four partitions, and connects to the coordinator of all groups.
fn start(builder: ClusterBuilder) -> (Cluster, Connection) {
    let cluster = builder.start().unwrap();
    let replicas = cluster.brokers().len().try_into().unwrap();
    queries::create_topic(&cluster.bootstrap(), NewTopic::new("orders", 4, replicas)).unwrap();
    let coordinator = queries::loaded_coordinator(&cluster.bootstrap(), GROUP).unwrap();
    (cluster, coordinator)
}

fn member(id: &str) -> ConsumerMember {
    ConsumerMember::new(GROUP, id, &["orders"])
}

fn join_error(coordinator: &mut Connection, mut member: ConsumerMember) -> ErrorCode {
    member.try_heartbeat(coordinator).unwrap().error_code
}

fn librdkafka_member(cluster: &Cluster) -> BaseConsumer {
    let consumer: BaseConsumer = ClientConfig::new()
        .set("bootstrap.servers", cluster.bootstrap())
        .set("group.id", GROUP)
        .set("group.protocol", "consumer")
        .set("auto.offset.reset", "earliest")
        .set("auto.commit.interval.ms", "100")
        .set("reconnect.backoff.max.ms", "200")
        .create()
        .unwrap();
    consumer.subscribe(&["orders"]).unwrap();
    consumer
}

/// Writes 100 records. Then polls until the members have equal shares of the partitions, and have read and committed
/// the records.
fn share_more_records(cluster: &Cluster, members: &[&BaseConsumer]) -> Result<()> {
    let bootstrap = cluster.bootstrap();
    let written = KeyedProducer::new(&bootstrap, &[])?.write("orders", keyed::round(100, 0))?;
    let mut unread: BTreeSet<(i32, i64)> = written.iter().map(|it| (it.partition, it.offset)).collect();
    wait::until("the members share, read and commit the records", TIMEOUT, || {
        let mut shares = Vec::new();
        for member in members {
            while let Some(message) = member.poll(Duration::from_millis(10)).transpose()? {
                unread.remove(&(message.partition(), message.offset()));
            }
            shares.push(member.assignment()?.count());
        }
        ensure!(
            shares.iter().all(|share| share * members.len() == 4),
            "the shares are {shares:?}"
        );
        ensure!(unread.is_empty(), "{} records are unread", unread.len());
        let (_, address) = queries::coordinator(&bootstrap, GROUP)?;
        let committed = Connection::open(&address)?.committed(GROUP, "orders", 4)?;
        let is_committed = |partition, offset| {
            committed
                .iter()
                .any(|it| it.partition == partition && offset < it.offset)
        };
        ensure!(
            written.iter().all(|it| is_committed(it.partition, it.offset)),
            "{committed:?}"
        );
        Ok(())
    })
}

/// Returns the id and the type of each member, once the group is stable.
fn stable_members(cluster: &Cluster) -> BTreeSet<(String, i8)> {
    let mut coordinator = queries::loaded_coordinator(&cluster.bootstrap(), GROUP).unwrap();
    let group = wait::until("a stable group", TIMEOUT, || {
        coordinator.stable_consumer_group(GROUP)
    });
    let members = group.unwrap().members.into_iter();
    members.map(|it| (it.member_id, it.member_type)).collect()
}

#[test]
fn librdkafka_members_share_a_topic_and_survive_a_coordinator_kill() {
    let builder = builder(3).set("broker.session.timeout.ms", 3_000);
    let (mut cluster, _) = start(builder.set("broker.heartbeat.interval.ms", 500));
    queries::wait_for_full_isr(&cluster.bootstrap(), OFFSETS_TOPIC, TIMEOUT).unwrap();
    let (one, two) = (librdkafka_member(&cluster), librdkafka_member(&cluster));
    share_more_records(&cluster, &[&one, &two]).unwrap();
    let before = stable_members(&cluster);
    assert_eq!(
        before.iter().map(|it| it.1).collect::<Vec<_>>(),
        [CONSUMER_MEMBER; 2]
    );

    let (coordinator, _) = queries::coordinator(&cluster.bootstrap(), GROUP).unwrap();
    cluster.kill(broker(coordinator.cast_unsigned())).unwrap();

    share_more_records(&cluster, &[&one, &two]).unwrap();
    assert_eq!(stable_members(&cluster), before);
    drop(one);
    share_more_records(&cluster, &[&two]).unwrap();
    assert_eq!(stable_members(&cluster).len(), 1);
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
        target.map(|it| it.topic_name.as_str()).collect::<Vec<_>>(),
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
