//! The names of the internal topics are reserved, and their settings are repaired or reported. Admin requests that
//! treat all topics alike leave their contents intact.
#![cfg(feature = "ci")]

use anyhow::ensure;
use harness::clients::{self, millrace_command};
use harness::cluster::{Cluster, broker};
use harness::findings::Views;
use harness::load::transactional::{TxnProducer, TxnVersion};
use harness::raw::admin::ConfigOp;
use harness::raw::{Batch, Connection, NewTopic};
use harness::session::{brokers, run};
use harness::{TIMEOUT, queries, wait};
use wire::messages::MetadataRequest;
use wire::messages::delete_topics::{DeleteTopicState, DeleteTopicsRequest};

use crate::audit::fixture::wait_for_event;
use crate::authentication::fixture::{builder, connect, run_as};
use crate::schema_registry::fixture::RegistryCluster;
use crate::share_groups;

const TOPIC_CONFIGS: i8 = 2;
const AUDIT: &str = "__millrace_audit";
const COORDINATOR_TOPICS: [&str; 3] = ["__consumer_offsets", "__transaction_state", "__share_group_state"];
const INVALID_PARTITIONS: i16 = 37;
const POLICY_VIOLATION: i16 = 44;
const EARLIEST: i64 = -2;

fn wait_for_config(cluster: &Cluster, topic: &str, key: &str, expected: &str) {
    wait::until_equal(key, TIMEOUT, expected.to_owned(), || {
        let mut connection = Connection::open(&cluster.address(broker(1))?)?;
        Ok(connection.describe_config(TOPIC_CONFIGS, topic, key)?.value)
    })
    .unwrap();
}

fn wait_for_problem(cluster: &Cluster, part: &str) {
    wait::until(part, TIMEOUT, || {
        let output = millrace_command(&cluster.bootstrap(), "status --check")?.output()?;
        ensure!(
            !output.status.success() && format!("{output:?}").contains(part),
            "{output:?}"
        );
        Ok(())
    })
    .unwrap();
}

fn wait_until_healthy(cluster: &Cluster) {
    wait::until("no problem", TIMEOUT, || {
        clients::millrace(&cluster.bootstrap(), "status --check")
    })
    .unwrap();
}

/// Starts a broker with the topic `jobs`, and records in the topics of all three coordinators.
fn start_with_coordinator_state() -> Cluster {
    let settings = share_groups::fixture::builder(1).set("log.retention.check.interval.ms", 10);
    let cluster = share_groups::fixture::start(settings, "");
    run(
        &cluster,
        "group reset-offsets billing --topic jobs --to-offset 7 --execute",
    )
    .success();
    run(
        &cluster,
        "group reset-offsets g --share --topic jobs --to-offset 7 --execute",
    )
    .success();
    TxnProducer::start(&cluster.bootstrap(), "billing", TxnVersion::First).unwrap();
    cluster
}

#[test]
fn internal_topics_get_no_more_partitions() {
    let cluster = start_with_coordinator_state();
    let audited = brokers(1).set("audit.log.topic.enable", true).start().unwrap();
    wait_for_event(&audited, "--operation start");
    run(&cluster, "topic create _schemas --partitions 1").success();
    let mut admin = Connection::open(&cluster.bootstrap()).unwrap();

    for name in COORDINATOR_TOPICS.into_iter().chain(["_schemas"]) {
        assert_eq!(
            admin.create_partitions(name, 60).unwrap(),
            POLICY_VIOLATION,
            "{name}"
        );
        assert_eq!(
            admin.create_partitions(name, 1).unwrap(),
            INVALID_PARTITIONS,
            "{name}"
        );
        run(&cluster, &format!("topic alter {name} --partitions 60 --dry-run"))
            .expect_exit(1, "cannot change the partition count");
    }
    assert_eq!(admin.create_partitions("jobs", 2).unwrap(), 0);
    let mut admin = Connection::open(&audited.bootstrap()).unwrap();
    assert_eq!(admin.create_partitions(AUDIT, 2).unwrap(), POLICY_VIOLATION);
}

#[test]
fn retention_that_is_set_on_every_topic_spares_the_coordinators() {
    let cluster = start_with_coordinator_state();
    let mut admin = Connection::open(&cluster.bootstrap()).unwrap();
    let changes = [
        ("cleanup.policy", ConfigOp::Set("delete")),
        ("retention.ms", ConfigOp::Set("0")),
    ];

    for name in COORDINATOR_TOPICS.into_iter().chain(["jobs"]) {
        assert_eq!(admin.alter_config(TOPIC_CONFIGS, name, &changes).unwrap(), 0);
    }

    wait::until_equal("retention has run", TIMEOUT, 10, || {
        Ok(admin.list_offset("jobs", 0, EARLIEST)?.2)
    })
    .unwrap();
    let starts = COORDINATOR_TOPICS.map(|name| admin.list_offset(name, 0, EARLIEST).unwrap().2);
    assert_eq!(starts, [0; 3]);
}

#[test]
fn a_coordinators_topic_is_deleted_only_on_purpose_or_with_all_other_topics() {
    let cluster = start_with_coordinator_state();
    let mut admin = Connection::open(&cluster.bootstrap()).unwrap();
    let mut delete = |names: &[&str]| {
        let results = admin.delete_topics(names).unwrap();
        Vec::from_iter(results.into_iter().map(|(_, code)| code))
    };

    assert_eq!(delete(&COORDINATOR_TOPICS), [POLICY_VIOLATION; 3]);
    let deleted = run(&cluster, "topic delete __transaction_state").expect_exit(0, "is internal");
    assert_eq!(deleted, "deleted __transaction_state\n");
    assert_eq!(
        delete(&["__consumer_offsets", "__share_group_state", "jobs"]),
        [0; 3]
    );
}

#[test]
fn a_coordinators_topic_stays_if_the_deletion_of_the_other_topics_fails() {
    let cluster = start_with_coordinator_state();
    let mut admin = Connection::open(&cluster.bootstrap()).unwrap();
    let all = MetadataRequest {
        topics: None,
        ..Default::default()
    };
    let topics = admin.call(12, &all).unwrap().topics;
    let jobs = topics.iter().find(|topic| topic.name.as_deref() == Some("jobs"));
    let by_name = |name: &str| DeleteTopicState {
        name: Some(name.to_owned()),
        ..Default::default()
    };
    // A topic that is given twice is not deleted.
    let by_id = DeleteTopicState {
        name: None,
        topic_id: jobs.unwrap().topic_id,
    };
    let request = DeleteTopicsRequest {
        topics: vec![by_name("__consumer_offsets"), by_name("jobs"), by_id],
        timeout_ms: 30_000,
        ..Default::default()
    };

    let results = admin.call(6, &request).unwrap().responses;

    let offsets = results
        .iter()
        .find(|result| result.name.as_deref() == Some("__consumer_offsets"));
    assert_eq!(offsets.unwrap().error_code.0, POLICY_VIOLATION);
}

#[test]
fn permission_to_create_topics_does_not_cover_the_internal_ones() {
    let cluster = builder(1).set("auto.create.topics.enable", true).start().unwrap();
    run(&cluster, "acl create --allow User:ann --to create --cluster").success();
    run(&cluster, "acl create --allow User:ann --to describe --topic *").success();
    let names = [
        AUDIT,
        "_schemas",
        "__consumer_offsets",
        "__transaction_state",
        "__share_group_state",
    ];
    let mut ann = connect(&cluster, "ann");
    for name in names {
        assert_ne!(
            ann.create_topics(&[NewTopic::new(name, 1, 1)]).unwrap()[0].1,
            0,
            "{name}"
        );
    }
    run(&cluster, &format!("topic create {AUDIT}")).expect_exit(1, "is reserved");

    // A similar name would collide with the internal one.
    run_as(&cluster, "ann", "topic create __consumer.offsets").success();
    for name in [AUDIT, "_schemas", "__consumer_offsets"] {
        ann.auto_create_topic(name).unwrap();
    }
    wait_for_config(&cluster, "__consumer_offsets", "cleanup.policy", "compact");
    let topics = ann.metadata(None).unwrap().topics;
    let names = Vec::from_iter(topics.iter().map(|topic| topic.name.as_str()));
    assert_eq!(names.len(), 2, "{names:?}");
}

#[test]
fn settings_that_lose_records_are_repaired_and_too_few_replicas_are_reported() {
    let registry = RegistryCluster::start(brokers(2), "PLAINTEXT").unwrap();
    let cluster = &registry.cluster;
    for name in ["_schemas", "__consumer_offsets", "__share_group_state"] {
        let line =
            format!("topic create {name} --partitions 1 --replication-factor 1 --config retention.ms=1000");
        run(cluster, &line).success();
    }

    wait_for_config(cluster, "_schemas", "flush.messages", "1");
    wait_for_config(cluster, "__consumer_offsets", "cleanup.policy", "compact");
    wait_for_config(cluster, "__share_group_state", "retention.ms", "-1");
    for name in ["_schemas", "__consumer_offsets", "__share_group_state"] {
        let remedy = format!("topic alter {name} --replication-factor 2");
        wait_for_problem(cluster, &remedy);
        run(cluster, &remedy).success();
    }
    wait_until_healthy(cluster);
}

#[test]
fn audit_topic_is_exempt_from_policies_and_its_short_retention_is_reported() {
    let cluster = brokers(1).set("audit.log.topic.enable", true).start().unwrap();
    wait_for_event(&cluster, "--operation start");
    run(&cluster, "policy set short --config retention.ms=..1d").success();

    run(
        &cluster,
        &format!("config set topic:{AUDIT} retention.ms=3600000"),
    )
    .success();
    wait_for_problem(&cluster, "has retention.ms=3600000, so records can be lost");
    Views::open(&cluster)
        .unwrap()
        .agree_on("internal-topic-misconfigured")
        .unwrap();
    run(&cluster, &format!("config set topic:{AUDIT} retention.ms=-1")).success();
    wait_until_healthy(&cluster);
}

#[test]
fn repair_of_the_audit_topic_never_shortens_its_retention() {
    let settings = brokers(1)
        .set("audit.log.topic.enable", true)
        .set("log.retention.ms", -1);
    let cluster = settings.start().unwrap();
    wait_for_event(&cluster, "--operation start");
    let changes = [
        ("cleanup.policy", ConfigOp::Set("")),
        ("retention.ms", ConfigOp::Delete),
        ("max.message.bytes", ConfigOp::Delete),
    ];
    let mut admin = Connection::open(&cluster.bootstrap()).unwrap();
    assert_eq!(admin.alter_config(TOPIC_CONFIGS, AUDIT, &changes).unwrap(), 0);

    let repair = wait_for_event(&cluster, "--principal Broker:1");
    assert_eq!(
        repair["resources"][0]["data"]["change"],
        "set max.message.bytes=2097152"
    );
    let mirror = format!("mirror create m --source {} --topic {AUDIT}", cluster.bootstrap());
    run(&brokers(1).start().unwrap(), &mirror).expect_exit(1, "is reserved");
}

#[test]
fn client_id_of_a_broker_opens_neither_the_audit_topic_nor_forwarding() {
    let registry =
        RegistryCluster::start(brokers(1).set("audit.log.topic.enable", true), "PLAINTEXT").unwrap();
    let cluster = &registry.cluster;
    wait_for_event(cluster, "--operation start");
    let mut client = queries::leader(&cluster.bootstrap(), AUDIT, 0)
        .unwrap()
        .with_client_id("millrace-replica");

    let written = client
        .produce(AUDIT, 0, -1, &Batch::new(&[b"{}"]).bytes())
        .unwrap();
    assert_eq!(written.error, POLICY_VIOLATION);
    let forwarded = wire::messages::ForwardSchemaWriteRequest {
        method: "DELETE".to_owned(),
        target: "/subjects/a".to_owned(),
        principal: "User:bob".to_owned(),
        host: "127.0.0.1".to_owned(),
        ..Default::default()
    };
    assert_eq!(client.call(0, &forwarded).unwrap().status, 403);
}

#[test]
fn status_names_the_nodes_that_do_not_audit_or_have_another_token_secret() {
    let settings = brokers(2)
        .set("audit.log.file", "audit.log")
        .set("delegation.token.secret.key", "one");
    let mut cluster = settings.prepare().unwrap();
    cluster
        .configure(
            broker(2),
            &[("audit.log.file", ""), ("delegation.token.secret.key", "another")],
        )
        .unwrap();
    cluster.start_all().unwrap();

    wait_for_problem(&cluster, "the audit log is off on broker 2,");
    wait_for_problem(&cluster, "one value on controller 101, broker 1");
    Views::open(&cluster)
        .unwrap()
        .agree_on("security-settings-differ")
        .unwrap();
}
