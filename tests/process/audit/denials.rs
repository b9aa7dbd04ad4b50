//! For the same requests, the audit log has every denial that Apache Kafka's authorizer logs.
#![cfg(feature = "nightly")]

use std::collections::BTreeSet;

use anyhow::{Result, ensure};
use harness::clients::{self, millrace};
use harness::cluster::{Cluster, ClusterBuilder, broker, controller};
use harness::tools::kafka;

use super::fixture::{search, wait_for_event};
use crate::authentication::fixture::{PASSWORD, addresses, builder, connect, properties};

/// Eve has no ACL. Bob may describe topics and use groups and transactional IDs. Ann may do everything.
const ACLS: [&str; 3] = [
    "--allow User:bob --to describe --topic *",
    "--allow User:bob --to all --group * --transactional-id *",
    "--allow User:ann --to all --topic * --group * --transactional-id * --cluster",
];

/// The principal, the operation, the resource type and its name.
type Denial = [String; 4];

pub fn compare_logs() -> Result<String> {
    let kafka = run_script(settings().apache_kafka().start()?)?;
    let logs = kafka.log(broker(1))? + &kafka.log(controller(1))?;
    let expected = BTreeSet::from_iter(logs.lines().filter_map(parse_kafka_denial));
    drop(kafka);

    let cluster = run_script(settings().set("audit.log.topic.enable", true).start()?)?;
    connect(&cluster, "eve").delete_topics(&["last"])?;
    // The controller records the first, and the broker the second.
    for operation in ["describe", "DeleteTopics"] {
        wait_for_event(&cluster, &format!("--operation {operation} --resource last"));
    }
    let pointers = [
        "/actor/user/name",
        "/api/operation",
        "/resources/0/type",
        "/resources/0/name",
    ];
    let events = search(&cluster, "--kind denial")?.into_iter();
    let found = BTreeSet::from_iter(events.map(|event| {
        pointers.map(|pointer| {
            normalise(
                event
                    .pointer(pointer)
                    .and_then(|text| text.as_str())
                    .unwrap_or_default(),
            )
        })
    }));

    let missing = Vec::from_iter(expected.difference(&found));
    ensure!(expected.len() >= 30, "Apache Kafka logged only {expected:?}");
    ensure!(missing.is_empty(), "the audit log lacks {missing:?}");
    ensure!(
        found.iter().all(|[principal, ..]| principal != "user:ann"),
        "{found:?}"
    );
    Ok(format!("all {} distinct denials of Apache Kafka", expected.len()))
}

fn settings() -> ClusterBuilder {
    builder(1)
        .set("auto.create.topics.enable", true)
        .set("transaction.state.log.num.partitions", 1)
        .set("transaction.state.log.replication.factor", 1)
        .set("transaction.state.log.min.isr", 1)
}

fn run_script(cluster: Cluster) -> Result<Cluster> {
    for acl in ACLS {
        millrace(&cluster.bootstrap(), &format!("acl create {acl}"))?;
    }
    let mut script = kafka::application("process/audit/Requests.java", &[])?;
    script.args([&cluster.bootstrap(), &addresses(&cluster)[0]]);
    script.args(["ann", "bob", "eve"].map(|user| properties(user, PASSWORD)));
    clients::run(script, &[])?;
    Ok(cluster)
}

fn normalise(text: &str) -> String {
    text.to_lowercase().replace('_', "")
}

fn parse_kafka_denial(line: &str) -> Option<Denial> {
    let after = |label: &str| line.split_once(label)?.1.split(' ').next();
    let (kind, name) = after("on resource = ")?.split_once(":LITERAL:")?;
    Some(
        [
            after("Principal = ")?,
            after("is Denied operation = ")?,
            kind,
            name,
        ]
        .map(normalise),
    )
}
