//! Policies hold on every path that creates or changes a topic.
#![cfg(feature = "ci")]

use anyhow::ensure;
use harness::clients::millrace_command;
use harness::cluster::{Cluster, broker, controller};
use harness::console::Console;
use harness::raw::admin::ConfigOp;
use harness::raw::{Connection, NewTopic};
use harness::session::{brokers, run, run_with_input};
use harness::{TIMEOUT, wait};
use wire::ErrorCode;
use wire::messages::alter_configs::{AlterConfigsRequest, AlterConfigsResource, AlterableConfig};
use wire::messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};

use crate::authentication::fixture::run_as;
use crate::share_groups::member::REJECT;
use crate::streams_groups::member::StreamsMember;
use crate::{authentication, share_groups};

const VIOLATION: i16 = ErrorCode::POLICY_VIOLATION.0;
const TOPIC: i8 = 2;
const BROKER: i8 = 4;

fn connect(cluster: &Cluster) -> Connection {
    Connection::open(&cluster.address(broker(1)).unwrap()).unwrap()
}

fn replace_configs(connection: &mut Connection, topic: &str, configs: &[(&str, &str)]) -> i16 {
    let configs = configs.iter().map(|(key, value)| AlterableConfig {
        name: (*key).to_owned(),
        value: Some((*value).to_owned()),
    });
    let resources = vec![AlterConfigsResource {
        resource_type: TOPIC,
        resource_name: topic.to_owned(),
        configs: configs.collect(),
    }];
    connection
        .call(
            2,
            &AlterConfigsRequest {
                resources,
                validate_only: false,
            },
        )
        .unwrap()
        .responses[0]
        .error_code
        .0
}

/// Sends the targets for partition 0 in one request, so that none completes before the next.
fn reassign(connection: &mut Connection, topic: &str, targets: &[&[i32]]) -> Vec<i16> {
    let partitions = targets.iter().map(|target| ReassignablePartition {
        partition_index: 0,
        replicas: Some(target.to_vec()),
    });
    let topics = vec![ReassignableTopic {
        name: topic.to_owned(),
        partitions: partitions.collect(),
    }];
    let response = connection
        .call(
            1,
            &AlterPartitionReassignmentsRequest {
                topics,
                ..Default::default()
            },
        )
        .unwrap();
    response.responses[0]
        .partitions
        .iter()
        .map(|result| result.error_code.0)
        .collect()
}

#[test]
fn creation_growth_and_reassignment_keep_to_a_policy() {
    let cluster = brokers(3)
        .set("default.replication.factor", 1)
        .set("auto.create.topics.enable", true)
        .start()
        .unwrap();
    run(&cluster, "topic create shop.old --partitions 1").success();
    let listed = run(&cluster, "policy set shop --topic-prefix shop. --names [a-z.]+ --partitions ..4 --replication-factor 2 --total-partitions 8").success();
    assert!(
        listed.contains("topic shop.old breaks it: replication-factor must be 2, not 1"),
        "{listed}"
    );
    let mut admin = connect(&cluster);

    let (topics, rules): (Vec<_>, Vec<_>) = [
        (NewTopic::new("shop.Upper", 1, 2), "the name must match [a-z.]+"),
        (
            NewTopic::new("shop.wide", 5, 2),
            "partitions must be at most 4, not 5",
        ),
        (
            NewTopic::new("shop.default", -1, -1),
            "replication-factor must be 2, not 1",
        ),
        (
            NewTopic::new("shop.manual", -1, -1).assigned(&[(0, &[1, 2, 3])]),
            "must be 2, not 3",
        ),
        (NewTopic::new("shop.a", 4, 2), ""),
        (NewTopic::new("shop.excess", 4, 2), "total-partitions is 8"),
        (NewTopic::new("shop.b", -1, -1).assigned(&[(0, &[1, 2])]), ""),
        (NewTopic::new("Other", 9, 1), ""),
    ]
    .into_iter()
    .unzip();
    for (name, code, message) in admin.create_topics(&topics).unwrap() {
        let rule = rules[topics.iter().position(|topic| topic.name == name).unwrap()];
        assert_eq!(
            code,
            if rule.is_empty() { 0 } else { VIOLATION },
            "{name}: {message}"
        );
        assert!(message.contains(rule), "{message}");
    }
    let mut direct = Connection::open(&cluster.address(controller(1)).unwrap()).unwrap();
    assert_eq!(direct.create_topics(&topics[..1]).unwrap()[0].1, VIOLATION);
    wait::until_equal(
        "the rejection of an automatic creation",
        TIMEOUT,
        VIOLATION,
        || admin.auto_create_topic("shop.auto"),
    )
    .unwrap();

    for (topic, count, code) in [
        ("shop.a", 5, VIOLATION),
        ("shop.b", 4, VIOLATION),
        ("shop.old", 2, VIOLATION),
        ("shop.b", 3, 0),
    ] {
        assert_eq!(admin.create_partitions(topic, count).unwrap(), code, "{topic}");
    }
    assert_eq!(
        reassign(&mut admin, "shop.b", &[&[1], &[1, 2, 3], &[2, 3], &[2, 3, 1]]),
        [VIOLATION, VIOLATION, 0, VIOLATION]
    );
    run(&cluster, "topic alter shop.a --replication-factor 3 --dry-run").expect_exit(1, "would break policy");
    assert_eq!(reassign(&mut admin, "shop.old", &[&[3]]), [0]);
    assert!(!run(&cluster, "topic list").success().contains("shop.auto"));
}

#[test]
fn overrides_and_inherited_defaults_keep_to_a_policy() {
    let mut cluster = brokers(1).prepare().unwrap();
    cluster
        .configure(broker(1), &[("log.retention.hours", "720")])
        .unwrap();
    cluster.start_all().unwrap();
    cluster.wait_until_serving().unwrap();
    run(&cluster, "topic create old").success();
    run(&cluster, "policy set short --config retention.ms=1h..10d --config cleanup.policy=delete --config min.insync.replicas=1").success();
    run(&cluster, "topic create new").expect_exit(1, "not 2592000000 (the default)");
    run(&cluster, "topic create new --config retention.ms=3600000").success();
    let mut admin = connect(&cluster);

    for (kind, name, key, operation, code) in [
        (TOPIC, "new", "retention.ms", ConfigOp::Set("-1"), VIOLATION),
        (TOPIC, "new", "retention.ms", ConfigOp::Set(" 5 "), VIOLATION),
        (TOPIC, "new", "retention.ms", ConfigOp::Delete, VIOLATION),
        (
            TOPIC,
            "new",
            "cleanup.policy",
            ConfigOp::Set("delete,compact"),
            VIOLATION,
        ),
        (TOPIC, "new", "cleanup.policy", ConfigOp::Set(""), VIOLATION),
        (BROKER, "", "min.insync.replicas", ConfigOp::Set("2"), VIOLATION),
        (
            BROKER,
            "1",
            "log.cleanup.policy",
            ConfigOp::Set("compact"),
            VIOLATION,
        ),
        (TOPIC, "new", "retention.ms", ConfigOp::Set("7200000"), 0),
        (TOPIC, "old", "segment.ms", ConfigOp::Set("7200000"), 0),
    ] {
        assert_eq!(
            admin.alter_config(kind, name, &[(key, operation)]).unwrap(),
            code,
            "{name} {key}"
        );
    }
    assert_eq!(
        replace_configs(&mut admin, "new", &[("retention.ms", "1")]),
        VIOLATION
    );
    assert_eq!(replace_configs(&mut admin, "new", &[]), VIOLATION);
    assert_eq!(
        admin
            .alter_config(BROKER, "", &[("log.retention.ms", ConfigOp::Set("3600000"))])
            .unwrap(),
        0
    );
    assert_eq!(replace_configs(&mut admin, "new", &[]), 0);
    assert_eq!(
        admin
            .alter_config(BROKER, "", &[("log.retention.ms", ConfigOp::Delete)])
            .unwrap(),
        VIOLATION
    );
}

#[test]
fn streams_groups_dead_letters_and_mirrors_keep_to_a_policy() {
    let builder =
        share_groups::fixture::builder(1).set("errors.deadletterqueue.auto.create.topics.enable", true);
    let cluster = share_groups::fixture::start(builder, "errors.deadletterqueue.topic.name=dlq.jobs");
    run(&cluster, "topic create orders --partitions 2").success();
    run(&cluster, "policy set plain --names [a-z]+").success();

    let mut thread = StreamsMember::new(&cluster.bootstrap(), "app", "a");
    thread.wait_for_status(3, "breaks policy \"plain\"").unwrap();

    let mut member = share_groups::fixture::join(&cluster, "a");
    member.wait_for_records().unwrap();
    member.fetch(&[(0..10, REJECT)]).unwrap();
    cluster
        .wait_for_log(broker(1), "topic dlq.jobs breaks policy")
        .unwrap();

    let source = brokers(1).start().unwrap();
    run(&source, "topic create copy-1").success();
    run(
        &cluster,
        &format!("mirror create m --source {} --include copy.*", source.bootstrap()),
    );
    wait::until("the rejection of the mirror's topic", TIMEOUT, || {
        let status = String::from_utf8(
            millrace_command(&cluster.bootstrap(), "mirror status m")?
                .output()?
                .stdout,
        )?;
        ensure!(status.contains("topic copy-1 breaks policy"), "{status}");
        Ok(())
    })
    .unwrap();
    let topics = connect(&cluster)
        .metadata(None)
        .unwrap()
        .topics
        .into_iter()
        .map(|topic| topic.name);
    assert_eq!(
        Vec::from_iter(topics.filter(|name| !name.starts_with("__"))),
        ["jobs", "orders"]
    );
}

#[test]
fn policy_of_a_principal_limits_only_that_principal() {
    let cluster = authentication::fixture::builder(1)
        .set("auto.create.topics.enable", true)
        .start()
        .unwrap();
    run(&cluster, "acl create --allow User:* --to all --topic * --group *").success();
    run(
        &cluster,
        "policy set ann --principal User:ann --names ann-.* --total-partitions 3",
    )
    .success();

    run_as(&cluster, "bob", "topic create free --partitions 5").success();
    run_as(&cluster, "ann", "topic create ann-a --partitions 3").success();
    for (line, reason) in [
        ("topic create other", "the name must match ann-.*"),
        ("topic create _schemas", "the name must match ann-.*"),
        ("topic create ann-b", "total-partitions is 3"),
        (
            "config set group:g errors.deadletterqueue.topic.name=dlq.other",
            "create it first",
        ),
        ("policy delete ann", "CLUSTER_AUTHORIZATION_FAILED"),
    ] {
        run_as(&cluster, "ann", line).expect_exit(1, reason);
    }
    let mut ann = authentication::fixture::connect(&cluster, "ann");
    wait::until_equal("ann's rejection", TIMEOUT, VIOLATION, || {
        ann.auto_create_topic("auto")
    })
    .unwrap();
    assert_ne!(
        authentication::fixture::connect(&cluster, "bob")
            .auto_create_topic("auto")
            .unwrap(),
        VIOLATION
    );
}

#[test]
fn cluster_files_the_history_and_the_console_know_policies() {
    let cluster = brokers(1).start().unwrap();
    run(&cluster, "topic create wide --partitions 9").success();
    let apply = |max: u32, partitions: u32| {
        let policy = format!(
            "{{name: small, partitions: ..{max}, configs: {{retention.ms: 1h.., cleanup.policy: [delete, compact]}}}}"
        );
        run_with_input(
            &cluster,
            "apply -f -",
            format!("policies: [{policy}]\ntopics: [{{name: new, partitions: {partitions}}}]"),
        )
    };

    apply(2, 3).expect_exit(2, "topic new breaks policy");
    assert!(
        apply(2, 2)
            .success()
            .contains("! policy small: topic wide breaks it")
    );
    apply(2, 3).expect_exit(1, "POLICY_VIOLATION");
    apply(3, 3).success();
    run(
        &cluster,
        "policy set tenant --principal User:CN=a,O=b --topic-prefix a.,b. --names \\w+ --total-partitions 5",
    )
    .success();
    run_with_input(&cluster, "apply -f - --dry-run", "policies: [{name: all, total-partitions: 15}]\ntopics: [{name: x, partitions: 2}, {name: z, partitions: 2}]").expect_exit(1, "at most 3 can be added, not 4");
    let exported = run(&cluster, "export").success();
    assert!(exported.contains("name: tenant"), "{exported}");
    assert_eq!(
        run_with_input(&cluster, "apply -f - --prune", exported).success(),
        "no changes\n"
    );

    let history = run(&cluster, "metadata log /policies").success();
    assert!(
        history.contains("/policies/small/partitions = ..3 (was ..2)"),
        "{history}"
    );
    let console = Console::start(&cluster.bootstrap(), &[]).unwrap();
    console
        .session()
        .unwrap()
        .wait_for("/security", "partitions must be at most 3, not 9")
        .unwrap();
    run_with_input(&cluster, "apply -f - --prune", "policies: []").success();
    assert_eq!(run(&cluster, "policy list").success(), "no policies\n");
}

#[test]
fn controller_checks_a_direct_request_against_the_defaults_of_the_brokers() {
    let mut cluster = brokers(1).prepare().unwrap();
    cluster
        .configure(broker(1), &[("log.retention.hours", "10000")])
        .unwrap();
    cluster.start_all().unwrap();
    run(&cluster, "policy set privacy --config retention.ms=..30d").success();
    run(&cluster, "topic create orders --config retention.ms=1d").success();
    let alter = |cluster: &Cluster, operation| {
        let mut direct = Connection::open(&cluster.address(controller(1))?)?;
        direct.alter_config(TOPIC, "orders", &[("retention.ms", operation)])
    };
    assert_eq!(alter(&cluster, ConfigOp::Delete).unwrap(), VIOLATION);

    // The new process has heard from no broker.
    cluster.terminate(broker(1)).unwrap();
    cluster.restart(controller(1)).unwrap();
    wait::until_equal("a value within the policy", TIMEOUT, 0, || {
        alter(&cluster, ConfigOp::Set("5000"))
    })
    .unwrap();
    assert_eq!(alter(&cluster, ConfigOp::Delete).unwrap(), VIOLATION);
}
