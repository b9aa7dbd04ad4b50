//! Renders the cluster status as text.

use std::collections::BTreeSet;

use cli_io::terminal::table::{format_bytes, format_ids, or_dash, table};
use findings::snapshot::{
    BalancerView, BrokerView, CertificateView, ControllerView, LogDirView, PartitionsView, QuorumView,
    ReassignmentView, Reports, UnhealthyPartition,
};
use findings::{Finding, finding_lines};
use metadata::feature::MIN_ISR_CONFIG;

use super::transactions::BlockingTransactionsView;
use super::view::StatusView;

/// The maximum number of partitions per table, so that they do not push the rest of the status off the screen.
const SHOWN_MAX: usize = 20;
const BALANCER_MOVES_MAX: usize = 10;

/// Returns the status as text lines. The findings come last, where a terminal still shows them.
pub fn lines(view: &StatusView, findings: &[Finding]) -> Vec<String> {
    let reports = &view.reports;
    let id = reports.cluster_id.as_deref().unwrap_or("(id unknown)");
    let mut lines = vec![format!("cluster {id}"), String::new()];
    lines.extend(quorum_lines(reports.quorum.as_ref()));
    lines.push(String::new());
    lines.extend(broker_lines(view));
    lines.push(String::new());
    lines.extend(partition_lines(reports.partitions.as_ref()));
    lines.extend(view.transactions.iter().flat_map(BlockingTransactionsView::lines));
    lines.extend(reports.balancer().into_iter().flat_map(balancer_lines));
    lines.extend(certificate_lines(&reports.certificates));
    if reports.loss_count > 0 {
        lines.extend([
            String::new(),
            format!("unacknowledged losses: {}", reports.loss_count),
        ]);
    }
    if !findings.is_empty() {
        lines.extend([String::new(), format!("findings: {}", findings.len())]);
        lines.extend(finding_lines(findings));
    }
    lines
}

fn broker_lines(view: &StatusView) -> Vec<String> {
    let (Some(brokers), log_dirs) = (&view.reports.brokers, &view.reports.log_dirs) else {
        return vec!["brokers: unknown".to_owned()];
    };
    let broker = |item: &BrokerView| {
        let rack = or_dash(item.rack.as_ref());
        let mut own: Vec<&LogDirView> = log_dirs.iter().filter(|dir| dir.broker == item.id).collect();
        // Show the worst directory: free space elsewhere does not help the logs stored in it.
        own.sort_by_key(|dir| (dir.offline.is_none(), dir.usable_bytes));
        let offline = own.iter().filter(|dir| dir.offline.is_some()).count();
        let space = match own.first() {
            Some(_) if offline > 0 && own.len() > 1 => format!("{offline} of {} offline", own.len()),
            Some(worst) => worst.space_text(),
            None => "-".to_owned(),
        };
        vec![
            item.id.to_string(),
            broker_state(&view.reports, item),
            item.endpoint.clone(),
            space,
            or_dash(item.release.as_ref()),
            rack,
        ]
    };
    let rows: Vec<_> = brokers.iter().map(broker).collect();
    let source = if view.broker_responded {
        ""
    } else {
        ", as registered with the controllers"
    };
    let mut lines = vec![format!("brokers: {}{source}", brokers.len())];
    lines.extend(indented(&table(
        &["id", "state", "endpoint", "free disk space", "release", "rack"],
        &rows,
    )));
    lines
}

/// Lists the states that apply to a broker, such as `unfenced, cordoned`.
pub fn broker_state(reports: &Reports, broker: &BrokerView) -> String {
    let is_rejected = reports.is_rejected(broker.id);
    let has_cordoned_dir = (reports.log_dirs.iter()).any(|dir| dir.broker == broker.id && dir.cordoned);
    let parts = [
        (broker.fenced, "fenced"),
        (!broker.fenced, "unfenced"),
        // A killed broker stays unfenced until its session expires.
        (!broker.fenced && broker.answers == Some(false), "not responding"),
        (is_rejected, "rejected"),
        (!is_rejected && broker.not_following.is_some(), "not following"),
        (
            reports
                .quorum
                .as_ref()
                .is_some_and(|quorum| quorum.maintenance_brokers.contains(&broker.id)),
            "in maintenance",
        ),
        (broker.cordoned, "cordoned"),
        (!broker.cordoned && has_cordoned_dir, "partly cordoned"),
    ];
    let applying = parts
        .into_iter()
        .filter_map(|(applies, text)| applies.then_some(text));
    applying.collect::<Vec<_>>().join(", ")
}

fn partition_lines(partitions: Option<&PartitionsView>) -> Vec<String> {
    let Some(partitions) = partitions else {
        return vec!["partitions: unknown".to_owned()];
    };
    let under_min_isr = partitions.under_min_in_sync.as_deref();
    let reassigning = partitions.reassigning.as_deref().unwrap_or_default();
    let moving = match reassigning.len() {
        0 => String::new(),
        count => format!(", being reassigned {count}"),
    };
    let mut lines = vec![format!(
        "partitions: {}, without a leader {}, under {MIN_ISR_CONFIG} {}, under-replicated {}{moving}",
        partitions.count,
        partitions.leaderless.len(),
        under_min_isr.map_or_else(|| "unknown".to_owned(), |items| items.len().to_string()),
        partitions.under_replicated,
    )];
    lines.extend(problem_lines("without a leader", &partitions.leaderless));
    lines.extend(problem_lines(
        "too few in-sync replicas",
        under_min_isr.unwrap_or_default(),
    ));
    let listed: BTreeSet<_> = (partitions
        .leaderless
        .iter()
        .chain(under_min_isr.unwrap_or_default()))
    .map(|item| (&item.topic, item.partition))
    .collect();
    let others: Vec<UnhealthyPartition> = (partitions.under_replicated_partitions.iter())
        .filter(|item| !listed.contains(&(&item.topic, item.partition)))
        .cloned()
        .collect();
    lines.extend(problem_lines("under-replicated", &others));
    lines.extend(reassignment_lines(reassigning));
    lines
}

fn reassignment_lines(reassigning: &[ReassignmentView]) -> Vec<String> {
    let row = |item: &ReassignmentView| {
        vec![
            format!("{}-{}", item.topic, item.partition),
            format_ids(&item.replicas),
            format_ids(&item.adding),
            format_ids(&item.removing),
        ]
    };
    let columns = ["partition", "replicas", "adding", "removing"];
    bounded_table("being reassigned", &columns, reassigning, row)
}

fn balancer_lines(balancer: &BalancerView) -> Vec<String> {
    let mut details = balancer.waits.clone();
    let harmless = balancer.unmet_goals.iter().filter(|unmet| !unmet.needs_operator);
    details.extend(harmless.map(|unmet| unmet.describe()));
    let mut rows = Vec::new();
    // The running moves must not hide the ones that come next.
    let running = balancer
        .moves()
        .take(balancer.running.len().min(BALANCER_MOVES_MAX));
    for (state, listed) in running.chain(
        balancer
            .moves()
            .skip(balancer.running.len())
            .take(BALANCER_MOVES_MAX),
    ) {
        rows.push(vec![
            state.to_owned(),
            listed.name(),
            listed.change(),
            format_bytes(listed.bytes_left),
            listed.reason.clone(),
        ]);
    }
    if !rows.is_empty() {
        details.extend(table(&["state", "partition", "move", "to copy", "reason"], &rows));
    }
    details.extend(balancer.advice());
    let mut lines = vec![String::new(), format!("balancer: {}", balancer.summary())];
    lines.extend(indented(&details));
    lines
}

fn certificate_lines(certificates: &[CertificateView]) -> Vec<String> {
    if certificates.is_empty() {
        return Vec::new();
    }
    let row = |item: &CertificateView| {
        vec![
            or_dash(item.subject.as_ref()),
            item.expiry_text() + item.starts_ms.map_or("", |_| ", not valid yet"),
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
    let leader = quorum.leader_text();
    let term = quorum
        .term
        .map_or_else(String::new, |term| format!(", term {term}"));
    let row = |item: &ControllerView| {
        let state = item.quarantine.as_ref().map_or_else(
            || item.state.clone(),
            |reason| format!("{}, read-only: {reason}", item.state),
        );
        vec![
            or_dash(item.id),
            or_dash(item.address.as_ref()),
            or_dash(item.log_end),
            or_dash(item.lag),
            or_dash(item.release.as_ref()),
            state + if item.learns { ", not a voter yet" } else { "" },
        ]
    };
    let rows: Vec<_> = quorum
        .controllers
        .iter()
        .chain(&quorum.observers)
        .map(row)
        .collect();
    let mut lines = vec![format!("quorum: {leader}{term}")];
    lines.extend(indented(&table(
        &["id", "address", "log end", "lag", "release", "state"],
        &rows,
    )));
    lines
}

/// Lists the first of these partitions under a heading.
pub fn problem_lines(heading: &str, problems: &[UnhealthyPartition]) -> Vec<String> {
    let row = |item: &UnhealthyPartition| {
        vec![
            format!("{}-{}", item.topic, item.partition),
            format_ids(&item.replicas),
            format_ids(&item.in_sync),
            or_dash(item.min_in_sync),
        ]
    };
    bounded_table(
        heading,
        &["partition", "replicas", "in sync", "must be"],
        problems,
        row,
    )
}

fn bounded_table<T>(
    heading: &str,
    columns: &[&str],
    items: &[T],
    row: impl Fn(&T) -> Vec<String>,
) -> Vec<String> {
    if items.is_empty() {
        return Vec::new();
    }
    let rows: Vec<_> = items.iter().take(SHOWN_MAX).map(row).collect();
    let mut lines = vec![String::new(), format!("{heading}:")];
    lines.extend(indented(&table(columns, &rows)));
    let rest = items.len().saturating_sub(SHOWN_MAX);
    lines.extend((rest > 0).then(|| format!("  and {rest} more; --json shows all")));
    lines
}

fn indented(lines: &[String]) -> Vec<String> {
    lines.iter().map(|line| format!("  {line}")).collect()
}
