//! Apache Kafka's tools for share groups print the same for Millrace as for Apache Kafka.
#![cfg(feature = "nightly")]

use anyhow::{Context, Result, ensure};
use harness::cluster::{Cluster, ClusterBuilder, broker};
use harness::orders::brokers;
use harness::queries;
use harness::raw::NewTopic;
use harness::tools::kafka;
use harness::tools::load::keyed::{self, KeyedProducer};
use harness::tools::tool_comparison::{ToolCommand, compare};

use super::member::{self, ACCEPT, RELEASE, ShareMember};
use crate::cases::check_logs;
use crate::report::Report;

const RECORDS: usize = 20;

/// Creates the groups that the other commands use.
const CREATIONS: &[ToolCommand] = &[
    (
        "--reset-offsets --group live --topic jobs --to-earliest --execute",
        "NEW-OFFSET",
    ),
    (
        "--reset-offsets --group idle --topic jobs --to-earliest --execute",
        "NEW-OFFSET",
    ),
];

const CONSOLE: &[ToolCommand] = &[(
    "--topic jobs --group idle --max-messages 20 --timeout-ms 30000 --formatter-property print.offset=true \
     --formatter-property print.delivery=true",
    "Offset:19",
)];

const DESCRIPTIONS: &[ToolCommand] = &[
    ("--list", "live"),
    ("--list --state", "Stable"),
    ("--list --state empty", "idle"),
    ("--describe --all-groups", "LAG"),
    ("--describe --group live --offsets --verbose", "LEADER-EPOCH"),
    ("--describe --all-groups --state", "Stable"),
    ("--describe --group live --members", "member-a"),
    ("--describe --group nobody", "nobody"),
];

/// Order matters, because later commands show the effect of earlier ones.
const CHANGES: &[ToolCommand] = &[
    (
        "--reset-offsets --group live --topic jobs --to-latest --execute",
        "live",
    ),
    (
        "--reset-offsets --group idle --all-topics --to-earliest --dry-run",
        "NEW-OFFSET",
    ),
    (
        "--reset-offsets --group idle --topic jobs:0 --to-datetime 2020-01-01T00:00:00.000 --execute",
        "NEW-OFFSET",
    ),
    ("--describe --group idle", "20"),
    ("--delete-offsets --group idle --topic jobs", "Successful"),
    ("--describe --group idle", "no offset information"),
    ("--delete --group live", "not EMPTY"),
    ("--delete --group idle", "successful"),
    ("--list", "live"),
];

pub fn checks(report: &mut Report) {
    if !report.selects_any("tools") {
        return;
    }
    let both = report.setup("tools: the same groups in both", || {
        let both = [
            start(brokers(1)).context("Millrace")?,
            start(brokers(1).apache_kafka()).context("Apache Kafka")?,
        ];
        let summary = compare(&both, "kafka-share-groups", CREATIONS)?;
        let members = both.iter().map(start_member).collect::<Result<Vec<_>>>()?;
        Ok(((both, members), summary))
    });
    let Some((both, _members)) = both else { return };
    report.check("tools: describe", || {
        compare(&both, "kafka-share-groups", DESCRIPTIONS)
    });
    report.check("tools: console consumer", || {
        compare(&both, "kafka-console-share-consumer", CONSOLE)
    });
    report.check("tools: kafka-groups", || {
        compare(&both, "kafka-groups", &[("--list --share", "live")])
    });
    report.check("tools: reset and delete", || {
        compare(&both, "kafka-share-groups", CHANGES)
    });
    report.check("tools: performance test", || {
        both.iter().map(run_performance_test).collect()
    });
    report.check("tools: kafka-dump-log", || both.iter().map(decode_logs).collect());
    let [ours, _] = both;
    report.check("tools: logs", || check_logs(ours));
}

fn start(builder: ClusterBuilder) -> Result<Cluster> {
    let cluster = builder
        .set("share.coordinator.state.topic.num.partitions", 1)
        .set("group.share.max.session.timeout.ms", 1_800_000)
        .set("group.share.session.timeout.ms", 1_800_000)
        .start()?;
    queries::create_topic(&cluster.bootstrap(), NewTopic::new("jobs", 1, 1))?;
    KeyedProducer::new(&cluster.bootstrap(), &[])?.write("jobs", keyed::round(RECORDS, 0))?;
    queries::loaded_coordinator(&cluster.bootstrap(), "live")?;
    Ok(cluster)
}

/// Starts a member that accepts all records but two, so that the lag differs from the distance to the log end.
fn start_member(cluster: &Cluster) -> Result<ShareMember> {
    let mut member = ShareMember::join(&cluster.bootstrap(), "live", "member-a", "jobs")?;
    let acquired = member.wait_for_records()?;
    ensure!(
        acquired.last().is_some_and(|(offsets, _)| offsets.end == 20),
        "{acquired:?}"
    );
    member.request.max_records = 0;
    // Apache Kafka stores a new start offset only with the next acknowledgement, so the last one must not move it.
    member.fetch(&[(0..5, ACCEPT)])?;
    member.fetch(&[(5..7, RELEASE), (7..20, ACCEPT)])?;
    member::heartbeat(&cluster.bootstrap(), ("live", "member-a"), "jobs", 0)?;
    Ok(member)
}

fn run_performance_test(cluster: &Cluster) -> Result<String> {
    let bootstrap = cluster.bootstrap();
    let run = |tool, line: &str| {
        kafka::run(
            tool,
            &format!("--bootstrap-server {bootstrap} {line}")
                .split(' ')
                .collect::<Vec<_>>(),
        )
    };
    queries::create_topic(&bootstrap, NewTopic::new("load", 1, 1))?;
    run(
        "kafka-producer-perf-test",
        "--topic load --num-records 50000 --record-size 100 --throughput -1",
    )?;
    run(
        "kafka-share-groups",
        "--reset-offsets --group load --topic load --to-earliest --execute",
    )?;
    let output = run(
        "kafka-share-consumer-perf-test",
        "--topic load --group load --num-records 50000 --threads 2 --timeout 30000",
    )?;
    ensure!(output.contains(", 50000,"), "{output}");
    Ok("50000 records consumed by 2 threads. ".to_owned())
}

fn decode_logs(cluster: &Cluster) -> Result<String> {
    let logs = [
        ("__consumer_offsets", "--offsets-decoder", 10..=15),
        ("__share_group_state", "--share-group-state-decoder", 0..=1),
    ];
    for (topic, decoder, types) in logs {
        let segment = cluster
            .data_dir(broker(1))?
            .join(format!("{topic}-0/00000000000000000000.log"));
        let output = kafka::tool("kafka-dump-log")?
            .args([decoder, "--files"])
            .arg(segment)
            .output()?;
        let text = String::from_utf8([output.stdout, output.stderr].concat())?;
        ensure!(
            output.status.success() && !text.contains("Error") && !text.contains("Exception"),
            "{text}"
        );
        for record_type in types {
            ensure!(
                text.contains(&format!("key: {{\"type\":\"{record_type}\"")),
                "{topic} has no record of type {record_type}:\n{text}"
            );
        }
    }
    Ok("all 8 record types decoded. ".to_owned())
}
