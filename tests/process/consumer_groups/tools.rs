//! `kafka-consumer-groups` and `kafka-groups` print the same for Millrace as for Apache Kafka after the same requests.
//!
//! Two correct assignors may split a topic differently. So members of one group subscribe to different topics, except
//! in the group `reconciling`, whose target assignment no command prints.
#![cfg(feature = "nightly")]

use anyhow::{Context, Result, ensure};
use harness::cluster::{Cluster, ClusterBuilder};
use harness::raw::consumer_groups::ConsumerMember;
use harness::raw::{Connection, NewTopic};
use harness::tools::load::keyed::{self, KeyedProducer};
use harness::tools::tool_comparison::{ToolCommand, compare};
use harness::{queries, wait};

use super::clusters::{TIMEOUT, without_timers};
use super::records;
use crate::cases::check_logs;
use crate::report::Report;

const GROUPS: &[ToolCommand] = &[
    ("--list", "live"),
    ("--list --consumer", "mixed"),
    ("--list --group-type consumer", "live"),
    ("--list --group-type classic", "standalone"),
    ("--list --protocol consumer", "live"),
];

const DESCRIPTIONS: &[ToolCommand] = &[
    ("--list", "live"),
    ("--list --state --type", "Reconciling"),
    ("--list --state stable,empty --type consumer", "idle"),
    ("--describe --all-groups", "member-a"),
    ("--describe --all-groups --state", "uniform"),
    ("--describe --all-groups --members", "instance-b"),
    ("--describe --group live --offsets --verbose", "LEADER-EPOCH"),
    ("--describe --group live --members --verbose", "TARGET-ASSIGNMENT"),
    ("--describe --group mixed --members --verbose", "payments"),
    (
        "--describe --group live --group idle --group reconciling --state --verbose",
        "GROUP-EPOCH",
    ),
    ("--describe --group nobody", "nobody"),
    ("--validate-regex pay.*", "valid"),
];

/// Order matters, because later commands show the effect of earlier ones.
const CHANGES: &[ToolCommand] = &[
    (
        "--reset-offsets --group live --topic orders --to-earliest --execute",
        "Stable",
    ),
    (
        "--reset-offsets --group idle --all-topics --to-latest --dry-run",
        "NEW-OFFSET",
    ),
    (
        "--reset-offsets --group idle --topic orders --to-earliest --execute",
        "NEW-OFFSET",
    ),
    (
        "--reset-offsets --group idle --topic orders:0,1 --to-offset 3 --execute",
        "NEW-OFFSET",
    ),
    (
        "--reset-offsets --group idle --topic orders --shift-by 1 --execute",
        "NEW-OFFSET",
    ),
    (
        "--reset-offsets --group idle --topic orders --to-datetime 2020-01-01T00:00:00.000 --dry-run",
        "NEW-OFFSET",
    ),
    (
        "--reset-offsets --group idle --topic orders --by-duration PT1H --dry-run",
        "NEW-OFFSET",
    ),
    (
        "--reset-offsets --group idle --from-file offsets.csv --execute",
        "NEW-OFFSET",
    ),
    (
        "--reset-offsets --group idle --all-topics --to-current --export --dry-run",
        "orders,2,5",
    ),
    ("--delete-offsets --group live --topic orders", "Error"),
    ("--delete-offsets --group idle --topic orders:0", "Successful"),
    ("--describe --group idle", "orders"),
    ("--delete --group live", "GroupNotEmptyException"),
    ("--delete --group idle", "successful"),
    ("--delete --group idle", "GroupIdNotFoundException"),
    ("--list --type", "live"),
];

pub fn checks(report: &mut Report) {
    if !report.selects_any("tools") {
        return;
    }
    let both = report.setup("tools: the same requests to both", || {
        let ours = prepared_cluster(without_timers()).context("Millrace")?;
        let theirs = prepared_cluster(without_timers().apache_kafka()).context("Apache Kafka")?;
        Ok((
            [ours, theirs],
            "five consumer groups and two classic ones".to_owned(),
        ))
    });
    let Some(both) = both else { return };
    report.check("tools: kafka-groups", || compare(&both, "kafka-groups", GROUPS));
    report.check("tools: describe", || {
        compare(&both, "kafka-consumer-groups", DESCRIPTIONS)
    });
    report.check("tools: reset and delete", || {
        compare(&both, "kafka-consumer-groups", CHANGES)
    });
    report.check("tools: kafka-dump-log", || records::check(&both));
    let [ours, _] = both;
    report.check("tools: logs", || check_logs(ours));
}

fn prepared_cluster(builder: ClusterBuilder) -> Result<Cluster> {
    // With offloading, the epochs would depend on when the assignor finishes.
    let cluster = builder
        .set("group.consumer.assignor.offload.enable", false)
        .start()?;
    let bootstrap = cluster.bootstrap();
    for (topic, partitions) in [("orders", 3), ("payments", 2)] {
        queries::create_topic(&bootstrap, NewTopic::new(topic, partitions, 1))?;
        KeyedProducer::new(&bootstrap, &[])?.write(topic, keyed::round(60, 0))?;
    }
    std::fs::write(cluster.dir().join("offsets.csv"), "orders,2,5\n")?;
    let coordinator = &mut queries::loaded_coordinator(&bootstrap, "live")?;
    create_consumer_groups(coordinator)?;

    coordinator.send_join("classic", "orders")?;
    let classic = coordinator.receive_join("classic")?;
    coordinator.sync_alone(&classic)?;
    let codes = coordinator.commit("standalone", "orders", &[(0, 4)])?;
    ensure!(codes == [0], "a commit without a member: {codes:?}");
    Ok(cluster)
}

fn create_consumer_groups(coordinator: &mut Connection) -> Result<()> {
    let mut live = join_for_orders(coordinator, "live")?;
    let mut second = ConsumerMember::new("live", "member-b", &["payments"]).with_instance_id("instance-b");
    second.wait_for_partitions(coordinator, 2)?;
    stabilize(coordinator, "live", &mut live)?;
    live.commit(coordinator, "orders", 2)?;

    let mut mixed = join_for_orders(coordinator, "mixed")?;
    coordinator.send_join("mixed", "payments")?;
    let classic = coordinator.receive_join("mixed")?;
    coordinator.sync_alone(&classic)?;
    stabilize(coordinator, "mixed", &mut mixed)?;

    let mut matching = ConsumerMember::new("matching", "member-a", &[]).with_regex("pay.*");
    matching.wait_for_partitions(coordinator, 2)?;

    let idle = join_for_orders(coordinator, "idle")?;
    idle.commit(coordinator, "orders", 1)?;
    idle.leave(coordinator)?;

    // The first member sends no further heartbeat, so it never revokes a partition.
    join_for_orders(coordinator, "reconciling")?;
    ConsumerMember::new("reconciling", "member-b", &["orders"]).heartbeat(coordinator)?;
    Ok(())
}

fn join_for_orders(coordinator: &mut Connection, group: &str) -> Result<ConsumerMember> {
    let mut member = ConsumerMember::new(group, "member-a", &["orders"]);
    member.wait_for_partitions(coordinator, 3)?;
    Ok(member)
}

/// Brings the first member of a group to the epoch that the second one's join has started.
fn stabilize(coordinator: &mut Connection, group: &str, first: &mut ConsumerMember) -> Result<()> {
    wait::until(&format!("{group} is stable"), TIMEOUT, || {
        first.heartbeat(coordinator)?;
        coordinator.stable_consumer_group(group).map(drop)
    })
}
