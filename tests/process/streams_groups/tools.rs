//! Apache Kafka's tools for streams groups and client metrics print the same for Millrace as for Apache Kafka.
#![cfg(feature = "nightly")]

use anyhow::{Context, Result, ensure};
use harness::cluster::{Cluster, ClusterBuilder, broker};
use harness::orders::brokers;
use harness::queries;
use harness::raw::NewTopic;
use harness::tools::kafka;
use harness::tools::load::keyed::{self, KeyedProducer};
use harness::tools::tool_comparison::{ToolCommand, compare, tool_output};

use super::member::StreamsMember;
use crate::report::Report;

const DESCRIPTIONS: &[ToolCommand] = &[
    ("--list", "live"),
    ("--list --state", "Stable"),
    ("--list --state empty", "idle"),
    ("--describe --all-groups", "OFFSET-LAG"),
    ("--describe --group live --offsets --verbose", "LEADER-EPOCH"),
    ("--describe --all-groups --state", "Stable"),
    ("--describe --group live --state --verbose", "GROUP-EPOCH"),
    ("--describe --group live --members", "member-a"),
    ("--describe --group live --members --verbose", "TARGET"),
    ("--describe --group live --topology", "totals"),
    ("--describe --group nobody", "nobody"),
];

/// Order matters, because later commands show the effect of earlier ones.
const CHANGES: &[ToolCommand] = &[
    (
        "--reset-offsets --group live --input-topic orders --to-latest --execute",
        "live",
    ),
    (
        "--reset-offsets --group idle --all-input-topics --to-earliest --dry-run",
        "NEW-OFFSET",
    ),
    (
        "--reset-offsets --group idle --input-topic orders:0 --to-offset 2 --execute",
        "NEW-OFFSET",
    ),
    (
        "--reset-offsets --group idle --input-topic orders:0 --shift-by 1 --dry-run",
        "orders 0 3",
    ),
    (
        "--delete-offsets --group live --input-topic orders",
        "GroupSubscribedToTopic",
    ),
    ("--delete-offsets --group idle --input-topic orders", "Successful"),
    ("--delete --group live", "not EMPTY"),
    ("--delete --group idle --delete-all-internal-topics", "successful"),
    ("--list", "live"),
];

const SUBSCRIPTIONS: &[ToolCommand] = &[
    (
        "--alter --name lag --metrics org.apache.kafka.consumer. --interval 5000 --match client_id=app.*",
        "Altered",
    ),
    ("--list", "lag"),
    ("--describe --name lag", "interval.ms=5000"),
    ("--describe", "client_id=app.*"),
    ("--delete --name lag", "Deleted"),
    ("--describe --name lag", "lag"),
];

pub fn checks(report: &mut Report) {
    if !report.selects_any("tools") {
        return;
    }
    let both = report.setup("tools: the same groups in both", || {
        let plugin = "org.apache.kafka.server.streams.InMemoryTopologyDescriptionPlugin";
        let kafka = brokers(1)
            .apache_kafka()
            .set("group.streams.topology.description.plugin.class", plugin);
        let both = [
            start(brokers(1)).context("Millrace")?,
            start(kafka).context("Apache Kafka")?,
        ];
        Ok((both, "one group with a member, and one without".to_owned()))
    });
    let Some(both) = both else { return };
    report.check("tools: describe", || {
        compare(&both, "kafka-streams-groups", DESCRIPTIONS)
    });
    report.check("tools: kafka-groups", || {
        compare(&both, "kafka-groups", &[("--list --streams", "live")])
    });
    report.check("tools: reset and delete", || {
        compare(&both, "kafka-streams-groups", CHANGES)
    });
    report.check("tools: kafka-client-metrics", || {
        compare(&both, "kafka-client-metrics", SUBSCRIPTIONS)
    });
    report.check("tools: an invalid subscription", || reject_interval(&both));
    report.check("tools: kafka-dump-log", || decode_log(&both[0]));
}

fn start(builder: ClusterBuilder) -> Result<Cluster> {
    let cluster = builder
        .set("group.streams.initial.rebalance.delay.ms", 0)
        .set("group.streams.assignment.interval.ms", 0)
        .set("group.streams.max.session.timeout.ms", 1_800_000)
        .set("group.streams.session.timeout.ms", 1_800_000)
        .start()?;
    let bootstrap = cluster.bootstrap();
    queries::create_topic(&bootstrap, NewTopic::new("orders", 2, 1))?;
    KeyedProducer::new(&bootstrap, &[])?.write("orders", keyed::round(20, 0))?;
    for group in ["live", "idle"] {
        // With its topics in place, the group has the same epochs in both systems.
        for suffix in ["repartition", "changelog"] {
            queries::create_topic(
                &bootstrap,
                NewTopic::new(&format!("{group}-totals-{suffix}"), 2, 1),
            )?;
        }
        queries::loaded_coordinator(&bootstrap, group)?.commit(group, "orders", &[(0, 3), (1, 4)])?;
        let mut member = StreamsMember::new(&bootstrap, group, "member-a");
        member.wait_for_tasks(4)?;
        member.heartbeat()?;
        member.send_description()?;
        if group == "idle" {
            member.leave()?;
        }
    }
    Ok(cluster)
}

/// The systems word their error messages differently, so this compares the exit status and the exception.
fn reject_interval(both: &[Cluster; 2]) -> Result<String> {
    for cluster in both {
        let lines = tool_output(
            cluster,
            "kafka-client-metrics",
            "--alter --name fast --interval 5",
        )?;
        let is_rejection =
            |line: &String| line.contains("InvalidRequestException") && line.contains("3600000");
        ensure!(
            lines[0] == "exit status: 1" && lines.iter().any(is_rejection),
            "{lines:?}"
        );
    }
    Ok("both exit with 1, and name the allowed intervals".to_owned())
}

fn decode_log(cluster: &Cluster) -> Result<String> {
    let segment = cluster
        .data_dir(broker(1))?
        .join("__consumer_offsets-0/00000000000000000000.log");
    let text = kafka::run(
        "kafka-dump-log",
        &["--offsets-decoder", "--files", &segment.to_string_lossy()],
    )?;
    ensure!(!text.contains("Error") && !text.contains("Exception"), "{text}");
    for record_type in [17, 19, 20, 21, 22, 23] {
        ensure!(
            text.contains(&format!("key: {{\"type\":\"{record_type}\"")),
            "no record has type {record_type}:\n{text}"
        );
    }
    Ok("all 6 record types decoded".to_owned())
}
