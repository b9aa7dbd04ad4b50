//! The time to load and to look up many schemas, and the cost of validation.
#![cfg(feature = "nightly")]

use std::fmt::Write as _;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use harness::cluster::broker;
use harness::queries;
use harness::raw::Batch;
use host::{Entropy as _, SeededEntropy};
use serde_json::json;

use super::fixture::RegistryCluster;

const SCHEMAS: u64 = 100_000;
const LOOKUPS: usize = 20_000;
const ROUNDS: usize = 15;
const ROUND_TIME: Duration = Duration::from_millis(150);

/// Imports the schemas, restarts a broker that must read them from another one, and looks them up there.
pub fn many_schemas() -> Result<String> {
    let mut registry = RegistryCluster::with_brokers(3)?;
    let file = registry.cluster.dir().join("export.jsonl");
    std::fs::write(&file, export()?)?;
    registry.millrace(&format!("schema import {}", file.display()))?;
    let leader = registry.leader()?;
    let id = registry
        .cluster
        .brokers()
        .into_iter()
        .find(|id| *id != leader)
        .context("a follower")?;
    let memory = registry.cluster.process_stats(leader)?.anonymous_bytes >> 20;
    registry.cluster.restart(id)?;
    let mut connection = registry.connect(id)?;
    connection.get(&format!("/schemas/ids/{SCHEMAS}"))?;
    let log = registry.cluster.log(id)?;
    let loaded = log
        .lines()
        .rfind(|line| line.contains("the schema registry has loaded"))
        .context("the log has the load")?;
    ensure!(loaded.contains(&format!("versions={SCHEMAS}")), "{loaded}");
    let load_ms = loaded.split("took_ms=").nth(1).context("the log has the time")?;

    let entropy = SeededEntropy::new(1);
    let mut times = Vec::new();
    for _ in 0..LOOKUPS {
        let target = format!("/schemas/ids/{}", 1 + entropy.below(SCHEMAS));
        let began = Instant::now();
        connection.get(&target)?;
        times.push(began.elapsed());
    }
    times.sort();
    Ok(format!(
        "loaded in {load_ms} ms (goal 2,000); the leader has {memory} MiB\na lookup by ID takes {:.2?}, and {:.2?} at p99 (goal 1 ms)",
        times[LOOKUPS / 2],
        times[LOOKUPS * 99 / 100]
    ))
}

/// Returns an export with five versions per subject, each a record of ten fields.
fn export() -> Result<String> {
    let mut text = String::new();
    for id in 1..=SCHEMAS {
        let fields = Vec::from_iter((0..10).map(|index| json!({ "name": format!("field_{id}_{index}"), "type": ["null", "string"], "default": null })));
        let schema = json!({ "type": "record", "name": "Event", "fields": fields }).to_string();
        let key = json!({ "keytype": "SCHEMA", "subject": format!("topic-{}-value", id / 5), "version": 1 + id % 5 });
        writeln!(
            text,
            "{}",
            json!({ "key": key, "value": { "id": id, "schema": schema } })
        )?;
    }
    Ok(text + &json!({ "records": SCHEMAS }).to_string())
}

/// Writes the same batches of 16 KiB to a topic with and to one without validation, in turns.
pub fn validation() -> Result<String> {
    let registry = RegistryCluster::with_brokers(1)?;
    registry.millrace("topic create plain --partitions 1")?;
    registry
        .millrace("topic create checked --partitions 1 --config confluent.value.schema.validation=true")?;
    ensure!(registry.connect(broker(1))?.register("checked-value", "Order")? == 1);
    let mut connection = queries::leader(&registry.cluster.bootstrap(), "checked", 0)?;
    let mut lines = Vec::new();
    for size in [100, 1024] {
        let mut value = vec![0, 0, 0, 0, 1];
        value.resize(size, b'x');
        let batch = Batch::new(&vec![&value[..]; (16 << 10) / size]).bytes();
        let mut batches_in_a_round = |topic| {
            let began = Instant::now();
            let mut count = 0.0;
            while began.elapsed() < ROUND_TIME {
                ensure!(connection.produce(topic, 0, -1, &batch)?.error == 0);
                count += 1.0;
            }
            Ok(count)
        };
        let ratios = (0..ROUNDS).map(|_| Ok(batches_in_a_round("checked")? / batches_in_a_round("plain")?));
        let mut ratios: Vec<f64> = ratios.collect::<Result<_>>()?;
        ratios.sort_by(f64::total_cmp);
        lines.push(format!(
            "{size} B records: {:.2} of the throughput without validation (goal 0.90)",
            ratios[ROUNDS / 2]
        ));
    }
    Ok(lines.join("\n"))
}
