//! Apache Kafka's `kafka-dump-log --offsets-decoder` decodes the consumer group records in `__consumer_offsets`.
#![cfg(feature = "nightly")]

use anyhow::{Context, Result, ensure};
use harness::cluster::{Cluster, broker};
use harness::tools::kafka;
use serde_json::Value;

/// A record type, a group, and a text that the value of one such record must contain. `tools.rs` creates the groups.
const EXPECTED: [(&str, &str, &str); 9] = [
    ("3", "live", r#""epoch":"#),
    ("5", "live", r#""subscribedTopicNames":["orders"]"#),
    ("5", "live", r#""instanceId":"instance-b""#),
    ("5", "mixed", r#""supportedProtocols":[{"name":"range""#),
    ("5", "matching", r#""subscribedTopicRegex":"pay.*""#),
    ("6", "live", r#""assignmentEpoch":"#),
    ("7", "live", r#""topicId":"#),
    ("8", "live", r#""assignedPartitions":[{"#),
    ("16", "matching", r#""topics":["payments"]"#),
];

struct DumpedRecord<'a> {
    record_type: String,
    group: String,
    value: &'a str,
}

/// Checks Apache Kafka's own log first, so that a wrong expectation is not blamed on Millrace.
pub fn check([ours, theirs]: &[Cluster; 2]) -> Result<String> {
    decode(theirs).context("Apache Kafka's own log")?;
    let count = decode(ours)?;
    Ok(format!(
        "{count} records decoded, with types 3, 5, 6, 7, 8 and 16 and a classic member of a consumer group"
    ))
}

fn decode(cluster: &Cluster) -> Result<usize> {
    let segment = cluster
        .data_dir(broker(1))?
        .join("__consumer_offsets-0/00000000000000000000.log");
    let output = kafka::tool("kafka-dump-log")?
        .args(["--offsets-decoder", "--files"])
        .arg(segment)
        .output()?;
    let (text, errors) = (
        String::from_utf8(output.stdout)?,
        String::from_utf8(output.stderr)?,
    );
    // The tool reports a record that it cannot decode, skips it, and still succeeds.
    let is_clean = output.status.success() && !errors.contains("Error") && !errors.contains("Exception");
    ensure!(is_clean, "kafka-dump-log ended with {}\n{errors}", output.status);
    let lines = text.lines().filter(|line| line.starts_with("| offset:"));
    let records = lines.map(|line| parse(line).with_context(|| format!("not decoded: {line}")));
    let records = records.collect::<Result<Vec<_>>>()?;
    for (record_type, group, part) in EXPECTED {
        let matching = records
            .iter()
            .filter(|record| record.record_type == record_type && record.group == group);
        let values: Vec<&str> = matching.map(|record| record.value).collect();
        ensure!(
            values.iter().any(|value| value.contains(part)),
            "no record of type {record_type} for the group {group} has {part}:\n{}",
            values.join("\n")
        );
    }
    Ok(records.len())
}

fn parse(line: &str) -> Result<DumpedRecord<'_>> {
    let (_, decoded) = line.split_once(" key: ").context("no key")?;
    let (key, value) = decoded.split_once(" payload: ").unwrap_or((decoded, "<DELETE>"));
    let key: Value = serde_json::from_str(key)?;
    if value != "<DELETE>" {
        serde_json::from_str::<Value>(value)?;
    }
    Ok(DumpedRecord {
        record_type: key["type"].to_string().replace('"', ""),
        group: key["data"]["groupId"].as_str().unwrap_or_default().to_owned(),
        value,
    })
}
