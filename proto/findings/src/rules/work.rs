//! The rules for restarts, moves and cleanups that have not finished.

use std::cmp::Reverse;

use text::amounts::{format_bytes, pluralize};
use text::list::join_first;

use super::partition_group::parse_name;
use crate::code::Code;
use crate::filter::Filter;
use crate::finding::Finding;
use crate::hosts;
use crate::snapshot::{Reports, RestartView, Role, Snapshot};

/// The number of topics that a cause names.
const NAMED_MAX: usize = 5;

/// Finds the nodes that restart, wait to restart or to be removed, or have not caught up since they started.
pub fn restarts(snapshot: &Snapshot<'_>, _: &Filter<'_>) -> Vec<Finding> {
    let reports = snapshot.reports;
    let leases = || reports.quorum.iter().flat_map(|quorum| &quorum.restarts);
    let mut findings = Vec::from_iter(leases().map(|lease| restart(reports, lease)));
    for broker in reports.brokers() {
        let holds_lease = leases().any(|lease| lease.id == broker.id && !lease.waiting);
        if !holds_lease && let Some(shortfall) = &broker.shortfall {
            let finding = Finding::new(
                Code::BrokerCatchingUp,
                format!("broker {} is {shortfall}", broker.id),
            );
            findings.push(
                finding
                    .broker(broker.id)
                    .step("wait until it has caught up, and stop no other broker before then"),
            );
        }
    }
    findings.extend(reports.blocked_scale_downs.iter().map(|message| {
        Finding::new(Code::ScaleDownBlocked, message)
            .step("remove that cause or scale back up, or Kubernetes will kill the broker")
    }));
    findings
}

fn restart(reports: &Reports, lease: &RestartView) -> Finding {
    let RestartView { role, id, reason, .. } = lease;
    let finding = if lease.waiting {
        Finding::new(
            Code::RestartWaiting,
            format!("{role} {id} waits for a restart lease: {reason}"),
        )
        .step("wait until the other nodes are back; if none is restarting, remove that cause")
    } else {
        let summary = format!("{role} {id} is restarting, with a lease for {reason}");
        Finding::new(Code::NodeRestarting, summary).step(format!(
            "wait until it is back. If that takes longer than its last start did, it may be exiting again and again, and {} \
             has the cause",
            hosts::log(reports, *role, *id)
        ))
    };
    match role {
        Role::Broker => finding.broker(*id),
        Role::Controller => finding.controller(*id),
    }
}

/// Finds the moves, repairs and cleanups that make no progress.
pub fn stalls(snapshot: &Snapshot<'_>, _: &Filter<'_>) -> Vec<Finding> {
    let of_controller = snapshot.reports.quorum.iter().flat_map(|quorum| &quorum.stalls);
    let of_brokers = snapshot
        .reports
        .brokers()
        .iter()
        .flat_map(|broker| &broker.stalls);
    let mut findings = Vec::new();
    for stall in of_controller.chain(of_brokers) {
        let mut finding = Finding::new(Code::WorkStalled, stall.describe())
            .partitions(stall.topic.as_deref().zip(stall.partition))
            .since_ms(snapshot.start_of(stall.duration_ms))
            .step(&stall.next);
        finding.subject.brokers.extend(&stall.brokers);
        findings.push(finding);
    }
    findings
}

/// Finds the goals that the balancer cannot meet, and that put data at risk.
pub fn balancer(snapshot: &Snapshot<'_>, filter: &Filter<'_>) -> Vec<Finding> {
    let is_included =
        |name: &str| parse_name(name).is_some_and(|(topic, index)| filter.includes(topic, index));
    let mut findings = Vec::new();
    for unmet in snapshot
        .reports
        .balancer()
        .into_iter()
        .flat_map(|balancer| balancer.problems())
    {
        let unmet = unmet.starting_with(is_included).unwrap_or_else(|| unmet.clone());
        let others = unmet
            .listed_partitions
            .iter()
            .filter(|name| Some(*name) != unmet.partition.as_ref());
        let partitions = unmet
            .partition
            .iter()
            .chain(others)
            .filter_map(|name| parse_name(name));
        findings.push(
            Finding::new(Code::BalancerBlocked, unmet.summary())
                .partitions(partitions)
                .step(&unmet.next),
        );
    }
    findings
}

/// Finds that retention waits for an operator after a metadata rollback.
pub fn paused_retention(snapshot: &Snapshot<'_>, _: &Filter<'_>) -> Vec<Finding> {
    let Some(paused) = &snapshot.reports.paused_retention else {
        return Vec::new();
    };
    let summary = format!(
        "retention and compaction of {} are paused since the metadata rollback; {}",
        pluralize(paused.topics, "topic"),
        paused.amount()
    );
    let code = if paused.expired_bytes.is_empty() {
        Code::RetentionPaused
    } else {
        Code::RetentionOverdue
    };
    let mut finding = Finding::new(code, summary).step(
        "check the retention settings, which may be older than those that were lost; `millrace metadata resume-retention` \
         shows what would be deleted",
    );
    let mut largest = Vec::from_iter(&paused.expired_bytes);
    largest.sort_by_key(|(_, bytes)| Reverse(**bytes));
    if !largest.is_empty() {
        let sizes = largest
            .iter()
            .map(|(topic, bytes)| format!("{topic} {}", format_bytes(**bytes)));
        finding = finding.cause(join_first(sizes, NAMED_MAX));
    }
    let finding = paused
        .expired_bytes
        .keys()
        .fold(finding, |finding, topic| finding.topic(topic));
    vec![finding.last_resort(
        "if the settings are right, run `millrace metadata resume-retention --execute`",
        "the records that they no longer retain",
    )]
}
