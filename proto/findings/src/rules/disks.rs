//! The rules for log directories and the logs in them.

use std::collections::BTreeMap;

use ids::BrokerId;
use metadata::image::Image;
use text::amounts::{format_bytes, pluralize};
use text::shell::shell_quote;

use super::brokers::or_replace;
use super::partition_group::names;
use crate::code::Code;
use crate::filter::Filter;
use crate::finding::{Finding, Reach};
use crate::hosts;
use crate::snapshot::{LogDirView, Role, Snapshot};

/// A disk is full if its free space is below both this size and 1% of its capacity. Small files may still fit, but not
/// a segment or a burst.
const FULL_BELOW_BYTES: u64 = 64 << 20;
/// It is almost full below both this size and 10%.
const ALMOST_FULL_BELOW_BYTES: u64 = 100 << 30;

/// Finds the log directories that are offline or lack space, and the logs that cannot be compacted.
pub fn log_dirs(snapshot: &Snapshot<'_>, _: &Filter<'_>) -> Vec<Finding> {
    let mut findings = Vec::new();
    let mut offline: BTreeMap<i32, Vec<String>> = BTreeMap::new();
    for dir in &snapshot.reports.log_dirs {
        match &dir.offline {
            Some(error) => offline
                .entry(dir.broker)
                .or_default()
                .push(format!("{} is offline: {error}", dir.path)),
            None => findings.extend(space(dir)),
        }
        findings.extend(dir.uncleanable.iter().map(|log| {
            let (cause, step) = log
                .why
                .rsplit_once("; ")
                .unwrap_or((&log.why, "remove that cause; the cleaner retries by itself"));
            let summary = format!(
                "broker {}: {}-{} is uncleanable: {cause}",
                dir.broker, log.topic, log.partition
            );
            let finding = Finding::new(Code::LogUncleanable, summary).broker(dir.broker);
            finding
                .partitions([(log.topic.as_str(), log.partition)])
                .step(step)
        }));
    }
    // A caller that reaches only the controllers learns it from the metadata.
    for id in snapshot.image().into_iter().flat_map(brokers_with_failed_dirs) {
        offline
            .entry(id)
            .or_insert_with(|| vec!["a log directory has failed".to_owned()]);
    }
    findings.extend(
        offline
            .into_iter()
            .map(|(id, dirs)| failed_disk(snapshot, id, &dirs)),
    );
    findings
}

fn brokers_with_failed_dirs(image: &Image) -> impl Iterator<Item = i32> {
    let has_failed = |id: BrokerId| {
        let mut states = image
            .lookup()
            .assigned_to(id)
            .filter_map(|partition| image.partition(partition));
        states.any(|state| !image.is_replica_online(state, id))
    };
    let serving = image.brokers.iter().filter(|(_, broker)| broker.is_active());
    serving
        .map(|(id, _)| *id)
        .filter(move |id| has_failed(*id))
        .map(|id| id.0)
}

fn failed_disk(snapshot: &Snapshot<'_>, id: i32, dirs: &[String]) -> Finding {
    let restart = hosts::restart(snapshot.reports, Role::Broker, &[id]);
    let finding = Finding::new(
        Code::LogDirOffline,
        format!("broker {id}: {}", dirs.join(", and ")),
    )
    .broker(id)
    .disruptive_step(format!(
        "repair the disk, or copy its log directory to another disk, then {restart}"
    ));
    let replacement = "if the disk is lost, replace it with an empty one, then restart the broker";
    or_replace(finding, snapshot, id, replacement)
}

fn space(dir: &LogDirView) -> Option<Finding> {
    let (usable, total) = dir.usable_bytes.zip(dir.total_bytes)?;
    let (code, state, reach) = if usable < FULL_BELOW_BYTES.min(total / 100) {
        (Code::DiskFull, "full", Reach::Hosted)
    } else if usable < ALMOST_FULL_BELOW_BYTES.min(total / 10) {
        (Code::DiskAlmostFull, "almost full", Reach::Subject)
    } else {
        return None;
    };
    let summary = format!(
        "broker {}: the disk of {} is {state}: {} free",
        dir.broker,
        dir.path,
        dir.space_text()
    );
    let finding = Finding::new(code, summary)
        .broker(dir.broker)
        .reaching(reach)
        .step("enlarge the disk, or move away files that are not Millrace's; no restart is needed")
        .last_resort(
            "lower the retention of a large topic with `millrace config set topic:NAME retention.bytes=SIZE`",
            "that topic's oldest records",
        );
    Some(finding)
}

/// Finds the partitions whose leader has no usable log, although the metadata shows them as healthy.
pub fn offline_logs(snapshot: &Snapshot<'_>, filter: &Filter<'_>) -> Vec<Finding> {
    let mut findings = Vec::new();
    for logs in &snapshot.reports.unserved {
        let all = logs
            .partitions
            .iter()
            .filter_map(|name| super::partition_group::parse_name(name));
        let partitions = Vec::from_iter(all.filter(|(topic, index)| filter.includes(topic, *index)));
        if partitions.is_empty() {
            continue;
        }
        let id = logs.broker;
        let summary = format!(
            "reads and writes of {} fail, because the leader, broker {id}, has no usable log",
            names(&partitions)
        );
        let step = format!(
            "remove the cause that {} names, and restart it",
            hosts::log(snapshot.reports, Role::Broker, id)
        );
        findings.push(
            Finding::new(Code::PartitionLogOffline, summary)
                .broker(id)
                .partitions(partitions)
                .disruptive_step(step),
        );
    }
    findings
}

/// Finds the log directories with stray logs.
pub fn stray_logs(snapshot: &Snapshot<'_>, _: &Filter<'_>) -> Vec<Finding> {
    let mut findings = Vec::new();
    for node in snapshot.reports.nodes() {
        for dir in node.report.log_dirs.iter().filter(|dir| dir.stray_logs > 0) {
            let summary = format!(
                "{node} keeps {} ({}) of partitions that were deleted, moved or damaged, to which no retention applies",
                pluralize(dir.stray_logs, "stray log"),
                format_bytes(dir.stray_log_bytes)
            );
            let finding = Finding::new(Code::StrayLogs, summary)
                .broker(node.id)
                .step(format!(
                    "list them there with `du -sh {}/*-stray`, and move them out of that directory; the broker can keep running",
                    shell_quote(&dir.path)
                ))
                .last_resort(
                    "remove those that you do not need",
                    "their records, of which a partition in `millrace loss list` may have no other copy",
                );
            findings.push(finding);
        }
    }
    findings
}
