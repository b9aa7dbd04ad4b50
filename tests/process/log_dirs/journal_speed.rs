//! What the journal gains: durable writes on one broker, beside a broker at a feature level that has no journal.
//!
//! A check fails if a load fails. The ratios are printed and not asserted, because they depend on the disk.
#![cfg(feature = "nightly")]

use anyhow::{Context, Result};
use harness::clients::millrace;
use harness::cluster::Cluster;
use harness::tools::comparison::median;
use serde_json::Value;

use crate::report::{Report, at_least};

const ROUNDS: usize = 3;
/// Batches of one, four and fifteen records of 1 KiB.
const BATCH_SIZES: [u32; 3] = [1_200, 4_500, 16_384];
const THROUGHPUT: &str = "records/s acknowledged";
const LATENCY: &str = "ack p99 ms, from sent";

/// Runs one check per number of partitions.
pub fn checks(report: &mut Report) {
    for partitions in [1, 12, 300] {
        report.check(&format!("journal: {partitions} partitions"), || {
            let with = Cluster::builder().production_timers().start()?;
            let older = Cluster::builder().set("initial.feature.levels", "millrace.version=11");
            let without = older.production_timers().start()?;
            let lines = BATCH_SIZES.map(|batch_size| compare(&with, &without, partitions, batch_size));
            Ok(lines.into_iter().collect::<Result<Vec<_>>>()?.join("\n"))
        });
    }
}

fn compare(with: &Cluster, without: &Cluster, partitions: u32, batch_size: u32) -> Result<String> {
    let mut rounds = Vec::new();
    for _ in 0..ROUNDS {
        rounds.push([
            measure(with, partitions, batch_size)?,
            measure(without, partitions, batch_size)?,
        ]);
    }
    let [throughput, base_throughput] =
        [0, 1].map(|side| median(rounds.iter().map(|round| round[side].throughput)));
    let [latency, base_latency] =
        [0, 1].map(|side| median(rounds.iter().map(|round| round[side].latency_ms)));
    Ok(format!(
        "batches of {batch_size} B: {throughput:.0} records/s, {:.2} × as many as without; ack p99 {latency:.1} ms, \
         without {base_latency:.1} ms",
        throughput / base_throughput
    ))
}

struct Measurement {
    throughput: f64,
    latency_ms: f64,
}

fn measure(cluster: &Cluster, partitions: u32, batch_size: u32) -> Result<Measurement> {
    let line = format!(
        "bench --sync --write-only --partitions {partitions} --batch-size {batch_size} --seconds 2 --warm-up 1 --json"
    );
    let result: Value = serde_json::from_str(&millrace(&cluster.bootstrap(), &line)?)?;
    at_least("records", result["records"].as_u64().unwrap_or(0), 100)?;
    let figure = |name: &str| {
        let figure = result["figures"][name].as_f64();
        figure.with_context(|| format!("{name} in {result}"))
    };
    Ok(Measurement {
        throughput: figure(THROUGHPUT)?,
        latency_ms: figure(LATENCY)?,
    })
}
