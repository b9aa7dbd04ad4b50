//! Kafka's admin tools: the same script must give the same output against Millrace and Apache Kafka.
//!
//! Only IDs, addresses, paths and times may differ. [`normalize`] and each script remove these before the comparison.
#![cfg(feature = "nightly")]

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::cluster::{Cluster, broker};
use harness::raw::NewTopic;
use harness::tools::{kafka, kcat};
use harness::{queries, wait};

use crate::report::Report;

/// Time limit for a change to become visible.
const TIMEOUT: Duration = Duration::from_secs(60);

/// A script, which returns the lines to compare.
type Script = fn(&mut Cluster) -> Result<Vec<String>>;

/// Each script with the minimum number of lines that it must produce.
const SCRIPTS: &[(&str, Script, usize)] = &[
    ("tool kafka-configs of a topic", topic_configs, 8),
    ("tool kafka-configs of a broker", broker_configs, 6),
    ("tool kafka-configs of all brokers", default_configs, 5),
    ("tool kafka-topics --alter --partitions", more_partitions, 5),
    ("tool kafka-leader-election", preferred_leaders, 4),
    ("tool kafka-metadata-quorum --status", quorum_status, 7),
    ("tool kafka-metadata-quorum --replication", quorum_replication, 4),
    ("tool kafka-log-dirs", log_dirs, 4),
    ("tool kafka-delete-records", delete_records, 4),
];

/// Runs one check per script.
pub fn checks(report: &mut Report) {
    if !SCRIPTS.iter().any(|(name, ..)| report.is_selected(name)) {
        return;
    }
    let started = || -> Result<(Cluster, Cluster)> {
        let ours = Cluster::builder().brokers(2).start()?;
        Ok((ours, Cluster::builder().brokers(2).apache_kafka().start()?))
    };
    let (mut ours, mut theirs) = match started() {
        Ok(clusters) => clusters,
        Err(error) => return report.check("tool", || Err(error)),
    };
    for (name, script, min) in SCRIPTS {
        report.check(name, || {
            let (one, other) = (script(&mut ours)?, script(&mut theirs)?);
            ensure!(one.len() >= *min, "only {} lines:\n{}", one.len(), one.join("\n"));
            ensure!(
                one == other,
                "Millrace:\n{}\nApache Kafka:\n{}",
                one.join("\n"),
                other.join("\n")
            );
            Ok(format!("{} lines as Apache Kafka prints them", one.len()))
        });
    }
}

/// Runs a tool and returns its lines, followed by its result. For a failure only the result is compared, because error
/// messages may differ.
fn run(cluster: &Cluster, tool: &str, arguments: &[&str]) -> Result<Vec<String>> {
    let bootstrap = cluster.bootstrap();
    let all = [&["--bootstrap-server", bootstrap.as_str()][..], arguments].concat();
    let (succeeded, printed) = kafka::try_run(tool, &all)?;
    let mut lines: Vec<String> = if succeeded {
        printed
            .lines()
            .map(normalize)
            .filter(|line| !line.is_empty())
            .collect()
    } else {
        Vec::new()
    };
    lines.push(format!("{} {}: {succeeded}", tool, arguments.join(" ")));
    Ok(lines)
}

/// Collapses the whitespace in a line.
fn normalize(line: &str) -> String {
    let words: Vec<&str> = line.split_whitespace().collect();
    words.join(" ")
}

fn sorted(mut lines: Vec<String>) -> Vec<String> {
    lines.sort();
    lines
}

fn topic_configs(cluster: &mut Cluster) -> Result<Vec<String>> {
    queries::create_topic(&cluster.bootstrap(), NewTopic::new("configured", 1, 1))?;
    let of_topic = |arguments: &[&str]| {
        let all = [
            &["--entity-type", "topics", "--entity-name", "configured"][..],
            arguments,
        ]
        .concat();
        run(cluster, "kafka-configs", &all).map(sorted)
    };
    let steps: [&[&str]; 7] = [
        &[
            "--alter",
            "--add-config",
            "retention.ms=5000,cleanup.policy=[compact,delete]",
        ],
        &["--describe"],
        &["--alter", "--delete-config", "retention.ms"],
        &["--describe"],
        &["--alter", "--add-config", "retention.ms=soon"],
        &["--alter", "--add-config", "nonsense=1"],
        &["--alter", "--delete-config", "nonsense"],
    ];
    let mut seen = Vec::new();
    for step in steps {
        seen.extend(of_topic(step)?);
    }
    seen.extend(run(
        cluster,
        "kafka-configs",
        &[
            "--entity-type",
            "topics",
            "--entity-name",
            "nothing",
            "--describe",
        ],
    )?);
    Ok(seen)
}

fn broker_configs(cluster: &mut Cluster) -> Result<Vec<String>> {
    let mut seen = Vec::new();
    let steps: [&[&str]; 6] = [
        &[
            "--alter",
            "--add-config",
            "message.max.bytes=2000000,log.retention.ms=100000",
        ],
        &["--describe"],
        &["--alter", "--add-config", "num.partitions=7"],
        &["--alter", "--add-config", "num.io.threads=none"],
        &["--alter", "--delete-config", "message.max.bytes,log.retention.ms"],
        &["--describe"],
    ];
    for step in steps {
        let all = [&["--entity-type", "brokers", "--entity-name", "1"][..], step].concat();
        seen.extend(run(cluster, "kafka-configs", &all).map(sorted)?);
    }
    Ok(seen)
}

fn default_configs(cluster: &mut Cluster) -> Result<Vec<String>> {
    let mut seen = Vec::new();
    let steps: [&[&str]; 5] = [
        &[
            "--alter",
            "--add-config",
            "log.retention.ms=90000,unclean.leader.election.enable=true",
        ],
        &["--describe"],
        &["--alter", "--add-config", "log.dirs=/elsewhere"],
        &[
            "--alter",
            "--delete-config",
            "log.retention.ms,unclean.leader.election.enable",
        ],
        &["--describe"],
    ];
    for step in steps {
        let all = [&["--entity-type", "brokers", "--entity-default"][..], step].concat();
        seen.extend(run(cluster, "kafka-configs", &all).map(sorted)?);
    }
    Ok(seen)
}

fn more_partitions(cluster: &mut Cluster) -> Result<Vec<String>> {
    queries::create_topic(&cluster.bootstrap(), NewTopic::new("grown", 2, 2))?;
    let mut seen = Vec::new();
    let steps: [&[&str]; 4] = [
        &["--partitions", "5"],
        &["--partitions", "5"],
        &["--partitions", "3"],
        &[
            "--partitions",
            "6",
            "--replica-assignment",
            "1:2,1:2,1:2,1:2,1:2,2:1",
        ],
    ];
    for step in steps {
        let all = [&["--alter", "--topic", "grown"][..], step].concat();
        seen.extend(run(cluster, "kafka-topics", &all)?);
    }
    queries::wait_for_full_isr(&cluster.bootstrap(), "grown", TIMEOUT)?;
    let partitions = queries::partitions(&cluster.bootstrap(), "grown")?;
    let last = partitions.last().context("a partition")?;
    seen.push(format!(
        "{} partitions, the last on {:?}",
        partitions.len(),
        last.replicas
    ));
    Ok(seen)
}

fn preferred_leaders(cluster: &mut Cluster) -> Result<Vec<String>> {
    let (bootstrap, topic) = (cluster.bootstrap(), "led");
    queries::create_topic(&bootstrap, NewTopic::new(topic, 1, 2).assigned(&[(0, &[2, 1])]))?;
    let elect = |cluster: &Cluster| {
        let arguments = [
            "--election-type",
            "preferred",
            "--topic",
            topic,
            "--partition",
            "0",
        ];
        run(cluster, "kafka-leader-election", &arguments)
    };
    let mut seen = elect(cluster)?;
    cluster.kill(broker(2))?;
    let first = cluster.address(broker(1))?;
    wait::until_equal("broker 1 leads", TIMEOUT, 1, || {
        Ok(queries::partitions(&first, topic)?[0].leader)
    })?;
    cluster.start(broker(2))?;
    cluster.wait_until_serving()?;
    queries::wait_for_full_isr(&bootstrap, topic, TIMEOUT)?;
    let leader = queries::partitions(&first, topic)?[0].leader;
    seen.push(format!("led by {leader} once all are in sync"));
    seen.extend(elect(cluster)?);
    wait::until_equal("broker 2 leads", TIMEOUT, 2, || {
        Ok(queries::partitions(&first, topic)?[0].leader)
    })?;
    Ok(seen)
}

fn quorum_status(cluster: &mut Cluster) -> Result<Vec<String>> {
    let lines = run(cluster, "kafka-metadata-quorum", &["describe", "--status"])?;
    // Keep the names and stable values. Offsets, epochs and IDs vary.
    let kept = |line: String| match line.split_once(": ") {
        Some((name @ ("LeaderId" | "MaxFollowerLag"), value)) => format!("{name}: {value}"),
        Some((name @ ("ClusterId" | "LeaderEpoch" | "HighWatermark"), value)) => {
            format!(
                "{name}: {}",
                if value.is_empty() || value == "-1" {
                    "unknown"
                } else {
                    "known"
                }
            )
        }
        Some((name, _)) => name.to_owned(),
        None => line,
    };
    Ok(lines.into_iter().map(kept).collect())
}

fn quorum_replication(cluster: &mut Cluster) -> Result<Vec<String>> {
    // Wait for a moment at which every node has the newest record.
    wait::until("every follower at the end of the log", TIMEOUT, || {
        let lines = run(cluster, "kafka-metadata-quorum", &["describe", "--replication"])?;
        let rows: Vec<Vec<&str>> = lines.iter().map(|line| line.split(' ').collect()).collect();
        let output = rows.iter().map(|row| match row.as_slice() {
            [id, _, _, lag, _, _, status] if id.parse::<i32>().is_ok() => format!("{id} {lag} {status}"),
            other => other.join(" "),
        });
        let output: Vec<String> = output.collect();
        let observers = output.iter().filter(|line| line.ends_with(" 0 Observer")).count();
        ensure!(observers == 2, "{output:?}");
        Ok(sorted(output))
    })
}

fn log_dirs(cluster: &mut Cluster) -> Result<Vec<String>> {
    let (bootstrap, topic) = (cluster.bootstrap(), "sized");
    queries::create_topic(&bootstrap, NewTopic::new(topic, 1, 2).assigned(&[(0, &[1, 2])]))?;
    kcat::produce(&bootstrap, topic, "none", b"one\ntwo\nthree\n")?;
    let sizes = || -> Result<Vec<String>> {
        let lines = run(cluster, "kafka-log-dirs", &["--describe", "--topic-list", topic])?;
        let json = lines
            .iter()
            .find(|line| line.starts_with('{'))
            .context("no JSON")?;
        let output: serde_json::Value = serde_json::from_str(json)?;
        let mut seen = BTreeMap::new();
        for broker in output["brokers"].as_array().context("brokers")? {
            for dir in broker["logDirs"].as_array().context("logDirs")? {
                for partition in dir["partitions"].as_array().context("partitions")? {
                    seen.insert(
                        broker["broker"].to_string(),
                        format!("{} {partition}", dir["error"]),
                    );
                }
            }
        }
        let rest = lines.into_iter().filter(|line| !line.starts_with('{'));
        Ok(rest
            .chain(
                seen.into_iter()
                    .map(|(broker, output)| format!("{broker}: {output}")),
            )
            .collect())
    };
    // The follower catches up a little later.
    wait::until("both replicas of one size", TIMEOUT, || {
        let seen = sizes()?;
        let output: Vec<&str> = seen
            .iter()
            .filter_map(|line| line.split_once(": null "))
            .map(|pair| pair.1)
            .collect();
        ensure!(output.len() == 2 && output[0] == output[1], "{seen:?}");
        Ok(seen)
    })
}

fn delete_records(cluster: &mut Cluster) -> Result<Vec<String>> {
    let (bootstrap, topic) = (cluster.bootstrap(), "shortened");
    queries::create_topic(&bootstrap, NewTopic::new(topic, 1, 2))?;
    let lines: String = (0..100).map(|n| format!("line {n}\n")).collect();
    kcat::produce(&bootstrap, topic, "none", lines.as_bytes())?;
    let file = cluster.dir().join("offsets.json");
    let mut seen = Vec::new();
    for before in [40, 20, 1000] {
        let offsets_json = format!(
            r#"{{"partitions":[{{"topic":"{topic}","partition":0,"offset":{before}}}],"version":1}}"#
        );
        std::fs::write(&file, offsets_json)?;
        let path = file.to_str().context("a path in UTF-8")?;
        let output = run(cluster, "kafka-delete-records", &["--offset-json-file", path])?;
        // The last line names the file.
        seen.extend(output.into_iter().filter(|line| !line.contains("offsets.json")));
    }
    let (_, _, earliest) = queries::leader(&bootstrap, topic, 0)?.list_offset(topic, 0, -2)?;
    seen.push(format!("begins at {earliest}"));
    Ok(seen)
}
