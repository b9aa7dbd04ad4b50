//! The metrics of mirrors, read at scrape time. They cover the partitions that this broker leads.

use std::sync::atomic::Ordering;

use broker_state::Node;
use grpc::v1::MirrorReport;
use observe::Collected;

use crate::report::{self, Detail};
use crate::state::RunningMirrors;

/// Collects the metrics of all mirrors.
pub fn collect(node: &Node, mirrors: &RunningMirrors, collected: &mut Collected) {
    let reports = report::describe_all(node, mirrors, &node.published.load().image, Detail::All);
    let failing = reports
        .iter()
        .flat_map(|report| &report.partitions)
        .filter(|partition| partition.needs_operator);
    let problems = failing.count() + reports.iter().map(|report| report.problems.len()).sum::<usize>();
    collected.gauge(
        "millrace_broker_mirror_problems",
        "Partitions, topics and groups of mirrors that do not follow their source.",
        problems as f64,
    );
    let running = mirrors.lock().clone();
    for report in &reports {
        if let Some(mirror) = running.get(&report.name) {
            collect_mirror(report, mirror.fetched_bytes.load(Ordering::Relaxed), collected);
        }
    }
}

fn collect_mirror(report: &MirrorReport, fetched_bytes: u64, collected: &mut Collected) {
    let labels = [("mirror", report.name.as_str())];
    let partitions = &report.partitions;
    collected.gauge_with_labels(
        "millrace_broker_mirror_lag_records",
        "Offsets that are committed at the source and not yet here.",
        &labels,
        partitions
            .iter()
            .filter_map(|partition| partition.lag)
            .fold(0, u64::saturating_add) as f64,
    );
    collected.gauge_with_labels(
        "millrace_broker_mirror_lag_seconds",
        "The longest time since a partition last had all of the source's records.",
        &labels,
        partitions
            .iter()
            .filter_map(|partition| partition.lag_ms)
            .max()
            .unwrap_or(0) as f64
            / 1e3,
    );
    collected.gauge_with_labels(
        "millrace_broker_mirror_stopped_partitions",
        "Partitions that have stopped, because the source has other records.",
        &labels,
        partitions.iter().filter(|partition| partition.is_stopped).count() as f64,
    );
    collected.counter_with_labels(
        "millrace_broker_mirror_fetched_bytes_total",
        "Bytes fetched from the source.",
        &labels,
        fetched_bytes,
    );
}
