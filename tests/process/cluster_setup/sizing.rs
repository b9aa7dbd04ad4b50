//! Derives the unit costs of `deploy/docs/production/sizing.md` from seven loads, and predicts two other loads with them.
#![cfg(feature = "nightly")]

use anyhow::{Result, ensure};

use super::sizing_load::{Load, Usage, measure};
use crate::report::Report;

const ERROR_MAX: f64 = 0.25;
/// The speed of a virtual machine drifts, so all loads take turns, and each counts with its median round.
const ROUNDS: usize = 3;
const SMALL_REQUESTS: &str = "--rate 600 --record-size 100 --linger-ms 0";
const LARGE_REQUESTS: &str = "--rate 20000 --record-size 1000 --batch-size 256KiB --linger-ms 100";

/// The loads from which the costs are derived, in the order that [`UnitCosts::derive`] expects.
const KNOWN: [Load; 7] = [
    Load::IDLE,
    Load::writing(SMALL_REQUESTS),
    Load::writing(LARGE_REQUESTS),
    Load::writing(SMALL_REQUESTS).with_consumer(),
    Load::writing(LARGE_REQUESTS).with_consumer(),
    Load {
        partitions: 3_000,
        ..Load::IDLE
    },
    Load {
        connections: 3_000,
        ..Load::IDLE
    },
];

const PREDICTED: [(&str, Load); 2] = [
    (
        "sizing: 5 MB/s with the producer's defaults",
        Load::writing("--rate 5000 --record-size 1000").with_consumer(),
    ),
    (
        "sizing: 12 MB/s, partitions and connections",
        Load {
            partitions: 1_000,
            connections: 900,
            ..Load::writing("--rate 3000 --record-size 4000 --batch-size 64KiB --linger-ms 10")
        },
    ),
];

/// The costs of three brokers together, in CPU seconds and bytes.
struct UnitCosts {
    idle_cpu: f64,
    write: TrafficCost,
    read: TrafficCost,
    cpu_per_replica: f64,
    cpu_per_connection: f64,
    base_memory: f64,
    memory_per_replica: f64,
    memory_per_connection: f64,
}

/// CPU seconds for the traffic in one direction.
struct TrafficCost {
    per_byte: f64,
    per_request: f64,
}

/// Runs the checks.
pub fn checks(report: &mut Report) {
    if !report.selects_any("sizing") {
        return;
    }
    let Some((costs, measured)) = report.setup("sizing: unit costs", measure_all) else {
        return;
    };
    for ((name, _), usage) in PREDICTED.iter().zip(measured) {
        report.check(name, || costs.compare(&usage));
    }
}

/// Returns the costs, and the usage of the loads to predict.
fn measure_all() -> Result<((UnitCosts, Vec<Usage>), String)> {
    let loads: Vec<&Load> = KNOWN
        .iter()
        .chain(PREDICTED.iter().map(|(_, load)| load))
        .collect();
    let mut rounds = vec![Vec::new(); loads.len()];
    for _ in 0..ROUNDS {
        for (load, usages) in loads.iter().zip(&mut rounds) {
            usages.push(measure(load)?);
        }
    }
    let mut medians = Vec::new();
    let mut spreads = Vec::new();
    for mut usages in rounds {
        usages.sort_by(|one, other| one.cpu.total_cmp(&other.cpu));
        spreads.push(format!("{:.3} to {:.3}", usages[0].cpu, usages[ROUNDS - 1].cpu));
        medians.push(usages[ROUNDS / 2]);
    }
    let predicted = medians.split_off(KNOWN.len());
    let costs = UnitCosts::derive(medians[..].try_into()?);
    let summary = format!("{}\ncores of each load: {}", costs.summary(), spreads.join(", "));
    Ok(((costs, predicted), summary))
}

impl TrafficCost {
    /// Solves the equations of two loads, each given as bytes, requests and CPU seconds.
    fn solve(one: [f64; 3], other: [f64; 3]) -> Self {
        let determinant = one[0] * other[1] - other[0] * one[1];
        Self {
            per_byte: (one[2] * other[1] - other[2] * one[1]) / determinant,
            per_request: (one[0] * other[2] - other[0] * one[2]) / determinant,
        }
    }

    fn cpu(&self, bytes: f64, requests: f64) -> f64 {
        self.per_byte * bytes + self.per_request * requests
    }
}

impl UnitCosts {
    fn derive(known: [Usage; 7]) -> Self {
        let [
            idle,
            small_writes,
            large_writes,
            small_reads,
            large_reads,
            partitions,
            connections,
        ] = known;
        let writes = [small_writes, large_writes];
        let reads = [small_reads, large_reads];
        let [small, large] =
            writes.map(|usage| [usage.bytes_in, usage.produce_requests, usage.cpu - idle.cpu]);
        let write = TrafficCost::solve(small, large);
        let [small, large] = reads.map(|usage| {
            let writing = write.cpu(usage.bytes_in, usage.produce_requests);
            [
                usage.bytes_out,
                usage.fetch_requests,
                usage.cpu - idle.cpu - writing,
            ]
        });
        let under_load = writes.iter().chain(&reads);
        Self {
            idle_cpu: idle.cpu,
            write,
            read: TrafficCost::solve(small, large),
            cpu_per_replica: (partitions.cpu - idle.cpu) / partitions.replicas,
            cpu_per_connection: (connections.cpu - idle.cpu).max(0.0) / connections.connections,
            base_memory: under_load.map(|usage| usage.memory).sum::<f64>() / 4.0,
            memory_per_replica: (partitions.memory - idle.memory) / partitions.replicas,
            memory_per_connection: (connections.memory - idle.memory) / connections.connections,
        }
    }

    fn summary(&self) -> String {
        let lines = [
            format!(
                "a broker: {:.4} cores at rest, {:.1} MiB under load",
                self.idle_cpu / 3.0,
                mib(self.base_memory) / 3.0
            ),
            format!(
                "writes: {:.2} ms per MB, {:.0} µs per request",
                self.write.per_byte * 1e9,
                self.write.per_request * 1e6
            ),
            format!(
                "reads: {:.2} ms per MB, {:.0} µs per request",
                self.read.per_byte * 1e9,
                self.read.per_request * 1e6
            ),
            format!(
                "a replica: {:.2} µs per second, {:.1} KiB",
                self.cpu_per_replica * 1e6,
                self.memory_per_replica / 1024.0
            ),
            format!(
                "a connection: {:.2} µs per second, {:.1} KiB",
                self.cpu_per_connection * 1e6,
                self.memory_per_connection / 1024.0
            ),
        ];
        lines.join("\n")
    }

    fn compare(&self, usage: &Usage) -> Result<String> {
        let Usage {
            replicas,
            connections,
            ..
        } = *usage;
        let cpu = self.idle_cpu
            + self.write.cpu(usage.bytes_in, usage.produce_requests)
            + self.read.cpu(usage.bytes_out, usage.fetch_requests)
            + self.cpu_per_replica * replicas
            + self.cpu_per_connection * connections;
        let memory =
            self.base_memory + self.memory_per_replica * replicas + self.memory_per_connection * connections;
        let errors = [cpu / usage.cpu - 1.0, memory / usage.memory - 1.0];
        let summary = format!(
            "{:.0} Produce and {:.0} Fetch requests per second\n\
             CPU: {cpu:.3} cores predicted, {:.3} measured ({:+.0} %)\n\
             memory: {:.0} MiB predicted, {:.0} measured ({:+.0} %)",
            usage.produce_requests,
            usage.fetch_requests,
            usage.cpu,
            errors[0] * 100.0,
            mib(memory),
            mib(usage.memory),
            errors[1] * 100.0
        );
        ensure!(errors.iter().all(|error| error.abs() <= ERROR_MAX), summary);
        Ok(summary)
    }
}

fn mib(bytes: f64) -> f64 {
    bytes / f64::from(1 << 20)
}
