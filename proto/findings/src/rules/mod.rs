//! The rules. To add a kind of problem, add its [`Code`](crate::Code) and one function here: every view then shows it.
//!
//! A step must not name a command that the cluster would reject, unless it first names what makes the command valid. A step
//! that gives up data must rest on evidence. That something is absent, or is in the minority, is none.

mod brokers;
mod clocks;
mod controllers;
mod disks;
mod foreign;
mod leaderless;
pub mod mirrors;
pub mod next_failure;
mod partition_group;
mod partitions;
mod quorum;
mod replication;
mod reported;
mod security;
mod settings;
mod transactions;
mod work;

pub(crate) use self::partition_group::parse_name;
pub(crate) use self::partitions::unhealthy as unhealthy_partitions;
use crate::filter::Filter;
use crate::finding::Finding;
use crate::snapshot::{QuorumView, Reports, Snapshot};

type Rule = fn(&Snapshot<'_>, &Filter<'_>) -> Vec<Finding>;

/// The rules for what is wrong now.
const CURRENT: &[Rule] = &[
    quorum::missing_leader,
    foreign::controllers,
    controllers::problems,
    brokers::unknown,
    brokers::rejected,
    brokers::unreachable,
    brokers::fenced,
    disks::log_dirs,
    disks::offline_logs,
    disks::stray_logs,
    partitions::unhealthy,
    transactions::hanging,
    transactions::blocking,
    partitions::losses,
    reported::by_nodes,
    reported::broker_problems,
    reported::outages,
    reported::client_failures,
    reported::stores,
    reported::coordinators,
    mirrors::problems,
    work::restarts,
    work::stalls,
    work::balancer,
    work::paused_retention,
    security::certificates,
    security::rejected_stores,
    security::differences,
    clocks::differences,
    replication::internal_topics,
    settings::unfinalised_upgrade,
];

/// The rules for risks that a cluster may run on purpose, such as one on a laptop.
const STANDING: &[Rule] = &[
    replication::sole_broker,
    replication::factor_keys,
    security::authorizer,
    settings::backup,
    settings::differences,
];

/// Returns what is wrong now, with the cause before its consequences.
pub fn current(snapshot: &Snapshot<'_>, filter: &Filter<'_>) -> Vec<Finding> {
    let mut findings = apply(CURRENT, snapshot, filter);
    reported::defer_to_cluster(&mut findings);
    findings
}

/// Returns the risks that `cluster check` adds, besides those of [`next_failure`].
pub fn standing(snapshot: &Snapshot<'_>) -> Vec<Finding> {
    apply(STANDING, snapshot, &Filter::ALL)
}

/// Returns the findings of a quorum about which nothing else is known.
pub fn of_quorum(quorum: &QuorumView) -> Vec<Finding> {
    let reports = Reports {
        quorum: Some(quorum.clone()),
        ..Reports::default()
    };
    let snapshot = Snapshot {
        reports: &reports,
        metadata: None,
        now_ms: 0,
    };
    let rules: [Rule; 4] = [
        quorum::missing_leader,
        foreign::controllers,
        controllers::problems,
        reported::by_nodes,
    ];
    apply(&rules, &snapshot, &Filter::ALL)
}

fn apply(rules: &[Rule], snapshot: &Snapshot<'_>, filter: &Filter<'_>) -> Vec<Finding> {
    let mut findings = Vec::from_iter(rules.iter().flat_map(|rule| rule(snapshot, filter)));
    findings.retain(|finding| filter.selects(finding, snapshot.image()));
    findings.sort_by_key(|finding| finding.code);
    findings
}
