//! The state of a cluster as people read it.

use metadata::feature::MIN_ISR_CONFIG;

use super::certificates::CertificateView;
use super::disks::LogDirView;
use super::held::HeldView;
use super::leaderless;
use super::partitions::{PartitionTrouble, PartitionsView};
use super::quorum::{ControllerView, QuorumView};
use super::view::{StatusView, leadership};
use crate::cluster::ask::BrokerView;
use crate::terminal::table::{numbers, table};

/// The state of a cluster for people.
pub fn lines(view: &StatusView) -> Vec<String> {
    let id = view.cluster_id.as_deref().unwrap_or("of unknown id");
    let mut lines = vec![format!("cluster {id}"), String::new()];
    lines.extend(quorum_lines(view.quorum.as_ref()));
    lines.push(String::new());
    lines.extend(broker_lines(view.brokers.as_deref(), &view.log_dirs));
    lines.push(String::new());
    lines.extend(partition_lines(view.partitions.as_ref()));
    if let Some(explained) = &view.explained {
        lines.push("  how it came to that; `millrace explain` says more:".to_owned());
        lines.extend(explained.cause_lines());
    }
    let mut of_logs: Vec<String> = view.unserved.iter().map(|one| one.trouble()).collect();
    of_logs.extend(view.log_dirs.iter().flat_map(LogDirView::troubles_of_logs));
    if !of_logs.is_empty() {
        lines.push(String::new());
    }
    lines.extend(indented(&of_logs));
    lines.extend(view.transactions.iter().flat_map(HeldView::lines));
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
    let broker = |one: &BrokerView| {
        // Who was killed stays unfenced until its session lapses.
        let state = match (one.fenced, one.answers) {
            (true, _) => "fenced",
            (false, Some(false)) => "unfenced, does not answer",
            (false, _) => "unfenced",
        };
        let rack = one.rack.clone().unwrap_or_else(|| "-".to_owned());
        let mut own: Vec<&LogDirView> = log_dirs.iter().filter(|dir| dir.broker == one.id).collect();
        // Of several the worst one: whoever has room elsewhere cannot use it for what lies there.
        own.sort_by_key(|dir| (dir.offline.is_none(), dir.usable_bytes));
        let offline = own.iter().filter(|dir| dir.offline.is_some()).count();
        let room = match own.first() {
            Some(_) if 0 < offline && 1 < own.len() => format!("{offline} of {} offline", own.len()),
            Some(worst) => worst.room(),
            None => "-".to_owned(),
        };
        vec![
            one.id.to_string(),
            state.to_owned(),
            one.endpoint.clone(),
            room,
            rack,
        ]
    };
    let rows: Vec<_> = brokers.iter().map(broker).collect();
    let mut lines = vec![format!("brokers: {}", brokers.len())];
    lines.extend(indented(&table(
        &["id", "state", "endpoint", "room", "rack"],
        &rows,
    )));
    lines
}

fn partition_lines(partitions: Option<&PartitionsView>) -> Vec<String> {
    let Some(partitions) = partitions else {
        return vec!["partitions: unknown".to_owned()];
    };
    let under = partitions.under_min_in_sync.as_deref();
    let mut lines = vec![format!(
        "partitions: {}, without a leader {}, under {MIN_ISR_CONFIG} {}, not on all replicas {}",
        partitions.count,
        partitions.leaderless.len(),
        under.map_or_else(|| "unknown".to_owned(), |few| few.len().to_string()),
        partitions.under_replicated,
    )];
    lines.extend(trouble_lines("without a leader", &partitions.leaderless));
    lines.extend(indented(&leaderless::next_steps(&partitions.leaderless)));
    lines.extend(trouble_lines("too few in sync", under.unwrap_or_default()));
    lines
}

fn certificate_lines(certificates: &[CertificateView]) -> Vec<String> {
    if certificates.is_empty() {
        return Vec::new();
    }
    let text = |subject: Option<&String>| subject.map_or_else(|| "-".to_owned(), String::clone);
    let row = |one: &CertificateView| vec![text(one.subject.as_ref()), one.end(), one.of.join(", ")];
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
        || format!("no controller {}", leadership(quorum)),
        |leader| format!("controller {leader} leads"),
    );
    let term = quorum
        .term
        .map_or_else(String::new, |term| format!(", term {term}"));
    let row = |one: &ControllerView| {
        let state = one.quarantine.as_ref().map_or_else(
            || one.state.clone(),
            |why| format!("{}, reads only: {why}", one.state),
        );
        vec![
            text(one.id.map(|id| id.to_string())),
            text(one.address.clone()),
            text(one.log_end.map(|end| end.to_string())),
            text(one.lag.map(|lag| lag.to_string())),
            state + if one.learns { ", no vote yet" } else { "" },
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

/// The first of many; the rest would push everything else off the screen.
pub fn trouble_lines(heading: &str, troubles: &[PartitionTrouble]) -> Vec<String> {
    const SHOWN: usize = 20;
    if troubles.is_empty() {
        return Vec::new();
    }
    let row = |one: &PartitionTrouble| {
        let limit = one
            .min_in_sync
            .map_or_else(|| "-".to_owned(), |limit| limit.to_string());
        vec![
            format!("{}-{}", one.topic, one.partition),
            numbers(&one.replicas),
            numbers(&one.in_sync),
            limit,
        ]
    };
    let rows: Vec<_> = troubles.iter().take(SHOWN).map(row).collect();
    let mut lines = vec![String::new(), format!("{heading}:")];
    lines.extend(indented(&table(
        &["partition", "replicas", "in sync", "must be"],
        &rows,
    )));
    let rest = troubles.len().saturating_sub(SHOWN);
    lines.extend((0 < rest).then(|| format!("  and {rest} more; --json shows all")));
    lines
}

fn indented(lines: &[String]) -> Vec<String> {
    lines.iter().map(|line| format!("  {line}")).collect()
}
