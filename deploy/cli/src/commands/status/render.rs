//! Renders the cluster status as text.

use metadata::feature::MIN_ISR_CONFIG;

use super::certificates::CertificateView;
use super::disks::LogDirView;
use super::leaderless;
use super::partitions::{PartitionsView, UnhealthyPartition};
use super::quorum::{ControllerView, QuorumView};
use super::transactions::BlockingTransactionsView;
use super::view::{StatusView, no_leader_verb};
use crate::cluster::describe::BrokerView;
use crate::terminal::table::{format_ids, table};

/// Returns the status as text lines.
pub fn lines(view: &StatusView) -> Vec<String> {
    let id = view.cluster_id.as_deref().unwrap_or("(id unknown)");
    let mut lines = vec![format!("cluster {id}"), String::new()];
    lines.extend(quorum_lines(view.quorum.as_ref()));
    lines.push(String::new());
    lines.extend(broker_lines(view.brokers.as_deref(), &view.log_dirs));
    lines.push(String::new());
    lines.extend(partition_lines(view.partitions.as_ref()));
    if let Some(explained) = &view.explained {
        lines.push("  causes (run `millrace explain` for details):".to_owned());
        lines.extend(explained.cause_lines());
    }
    let mut log_problems: Vec<String> = view.unserved.iter().map(|item| item.problem()).collect();
    log_problems.extend(view.log_dirs.iter().flat_map(LogDirView::log_problems));
    if !log_problems.is_empty() {
        lines.push(String::new());
    }
    lines.extend(indented(&log_problems));
    lines.extend(view.transactions.iter().flat_map(BlockingTransactionsView::lines));
    lines.extend(certificate_lines(&view.certificates));
    if !view.unknown.is_empty() {
        lines.push(String::new());
    }
    lines.extend(view.unknown.iter().map(|line| format!("unknown: {line}")));
    lines
}

fn broker_lines(brokers: Option<&[BrokerView]>, log_dirs: &[LogDirView]) -> Vec<String> {
    let Some(brokers) = brokers else {
        return vec!["brokers: unknown".to_owned()];
    };
    let broker = |item: &BrokerView| {
        // A killed broker stays unfenced until its session expires.
        let state = match (item.fenced, item.answers) {
            (true, _) => "fenced",
            (false, Some(false)) => "unfenced, not responding",
            (false, _) => "unfenced",
        };
        let rack = item.rack.clone().unwrap_or_else(|| "-".to_owned());
        let mut own: Vec<&LogDirView> = log_dirs.iter().filter(|dir| dir.broker == item.id).collect();
        // Show the worst directory: free space elsewhere does not help the logs stored in it.
        own.sort_by_key(|dir| (dir.offline.is_none(), dir.usable_bytes));
        let offline = own.iter().filter(|dir| dir.offline.is_some()).count();
        let space = match own.first() {
            Some(_) if 0 < offline && 1 < own.len() => format!("{offline} of {} offline", own.len()),
            Some(worst) => worst.space_text(),
            None => "-".to_owned(),
        };
        vec![
            item.id.to_string(),
            state.to_owned(),
            item.endpoint.clone(),
            space,
            rack,
        ]
    };
    let rows: Vec<_> = brokers.iter().map(broker).collect();
    let mut lines = vec![format!("brokers: {}", brokers.len())];
    lines.extend(indented(&table(
        &["id", "state", "endpoint", "disk space", "rack"],
        &rows,
    )));
    lines
}

fn partition_lines(partitions: Option<&PartitionsView>) -> Vec<String> {
    let Some(partitions) = partitions else {
        return vec!["partitions: unknown".to_owned()];
    };
    let under_min_isr = partitions.under_min_in_sync.as_deref();
    let mut lines = vec![format!(
        "partitions: {}, without a leader {}, under {MIN_ISR_CONFIG} {}, under-replicated {}",
        partitions.count,
        partitions.leaderless.len(),
        under_min_isr.map_or_else(|| "unknown".to_owned(), |items| items.len().to_string()),
        partitions.under_replicated,
    )];
    lines.extend(problem_lines("without a leader", &partitions.leaderless));
    lines.extend(indented(&leaderless::next_steps(&partitions.leaderless)));
    lines.extend(problem_lines(
        "too few in-sync replicas",
        under_min_isr.unwrap_or_default(),
    ));
    lines
}

fn certificate_lines(certificates: &[CertificateView]) -> Vec<String> {
    if certificates.is_empty() {
        return Vec::new();
    }
    let text = |subject: Option<&String>| subject.map_or_else(|| "-".to_owned(), String::clone);
    let row = |item: &CertificateView| {
        vec![
            text(item.subject.as_ref()),
            item.expiry_text(),
            item.of.join(", "),
        ]
    };
    let rows: Vec<_> = certificates.iter().map(row).collect();
    let mut lines = vec![String::new(), format!("certificates: {}", certificates.len())];
    lines.extend(indented(&table(&["subject", "end", "of"], &rows)));
    lines
}

fn quorum_lines(quorum: Option<&QuorumView>) -> Vec<String> {
    let Some(quorum) = quorum else {
        return vec!["quorum: unknown".to_owned()];
    };
    let text = |number: Option<String>| number.unwrap_or_else(|| "-".to_owned());
    let leader = quorum.leader.map_or_else(
        || format!("no controller {}", no_leader_verb(quorum)),
        |leader| format!("controller {leader} leads"),
    );
    let term = quorum
        .term
        .map_or_else(String::new, |term| format!(", term {term}"));
    let row = |item: &ControllerView| {
        let state = item.quarantine.as_ref().map_or_else(
            || item.state.clone(),
            |reason| format!("{}, read-only: {reason}", item.state),
        );
        vec![
            text(item.id.map(|id| id.to_string())),
            text(item.address.clone()),
            text(item.log_end.map(|end| end.to_string())),
            text(item.lag.map(|lag| lag.to_string())),
            state + if item.learns { ", not a voter yet" } else { "" },
        ]
    };
    let rows: Vec<_> = quorum.controllers.iter().map(row).collect();
    let mut lines = vec![format!("quorum: {leader}{term}")];
    lines.extend(indented(&table(
        &["id", "address", "log end", "lag", "state"],
        &rows,
    )));
    lines
}

/// Lists only the first partitions, so that they do not push the rest of the status off the screen.
pub fn problem_lines(heading: &str, problems: &[UnhealthyPartition]) -> Vec<String> {
    const SHOWN_MAX: usize = 20;
    if problems.is_empty() {
        return Vec::new();
    }
    let row = |item: &UnhealthyPartition| {
        let limit = item
            .min_in_sync
            .map_or_else(|| "-".to_owned(), |limit| limit.to_string());
        vec![
            format!("{}-{}", item.topic, item.partition),
            format_ids(&item.replicas),
            format_ids(&item.in_sync),
            limit,
        ]
    };
    let rows: Vec<_> = problems.iter().take(SHOWN_MAX).map(row).collect();
    let mut lines = vec![String::new(), format!("{heading}:")];
    lines.extend(indented(&table(
        &["partition", "replicas", "in sync", "must be"],
        &rows,
    )));
    let rest = problems.len().saturating_sub(SHOWN_MAX);
    lines.extend((0 < rest).then(|| format!("  and {rest} more; --json shows all")));
    lines
}

fn indented(lines: &[String]) -> Vec<String> {
    lines.iter().map(|line| format!("  {line}")).collect()
}
