//! The part of the broker's report that lists its problems, and the gauge that counts them. Neither waits for another machine.

use broker_mirrors::report::{self as mirrors, Detail};
use broker_remote_log::problems::{partition_problem, store_problem};
use broker_status::outages;
use broker_topics::internal_topics;
use findings::snapshot::{BrokerView, CertificateInventory, LogDirView, Reports};
use findings::{Exporter, Filter, Snapshot, metric, rules};
use grpc::convert::broker_report::add_report;
use grpc::v1;
use metadata::image::Image;
use metadata::security::ResourceType;
use observe::Collected;

use crate::components::Components;

/// A lost bucket affects every partition, and a few examples show that.
const TIERING_PROBLEMS_MAX: usize = 100;

/// Keeps the lists of outages and losses to about a megabyte each.
pub(super) const LISTED_MAX: usize = 5000;

/// Builds the report. It names the topic or group of a failing client only if `is_visible` accepts it.
pub fn build(
    components: &Components,
    detail: Detail,
    is_visible: impl Fn(ResourceType, &str) -> bool,
) -> v1::BrokerReport {
    let node = &components.node;
    let image = &node.published.load_full().image;
    let remote = components.storage.remote.as_deref();
    let mut outages = outages::report::outages(node, remote);
    let outage_count = outages.len().try_into().unwrap_or(u32::MAX);
    let mut client_failures = outages::clients::cluster_faults(&components.listeners(), &outages);
    for failure in &mut client_failures {
        if failure
            .topic
            .take_if(|topic| !is_visible(ResourceType::Topic, topic))
            .is_some()
        {
            "a topic that you may not describe cannot be created".clone_into(&mut failure.cause);
        }
    }
    outages.truncate(LISTED_MAX);
    let mut findings =
        outages::applications::findings(node, |resource| is_visible(resource.kind, &resource.name));
    findings.extend(broker_status::missing_files::finding(node, |topic| {
        is_visible(ResourceType::Topic, topic)
    }));
    findings.extend(broker_repair::report::findings(
        node,
        &components.scrubber,
        |topic| is_visible(ResourceType::Topic, topic),
    ));
    findings.extend(
        components
            .groups
            .findings(|group| is_visible(ResourceType::Group, group), &|topic| {
                is_visible(ResourceType::Topic, topic)
            }),
    );
    v1::BrokerReport {
        outages,
        outage_count,
        client_failures,
        findings: findings.into_iter().map(Into::into).collect(),
        stalls: broker_status::stalls::describe(node, remote),
        shortfall: node.health.shortfall(),
        schema_registry_problems: broker_schema_registry::problems::describe(
            node,
            components.schemas.as_deref(),
        ),
        node: Some(super::node_report::build(node, image)),
        not_serving: node.health.not_serving_reason(node.now()),
        security_problem: node.health.security_problem(),
        audit_problem: node.audit.problem(),
        internal_topic_problems: internal_topics::problems(node, image),
        tiering_problems: tiering_problems(components, image),
        coordinator_problems: node.health.damaged_records.problems(),
        mirrors: mirrors::describe_all(node, &components.mirrors, image, detail),
        ..Default::default()
    }
}

fn tiering_problems(components: &Components, image: &Image) -> Vec<v1::TieringProblem> {
    let node = &components.node;
    let mut problems = Vec::from_iter(store_problem(node, components.storage.remote.as_deref(), image));
    node.partitions
        .for_each(|handle| problems.extend(partition_problem(node, image, handle)));
    problems.sort_by(|one, other| one.partition.cmp(&other.partition));
    problems.truncate(TIERING_PROBLEMS_MAX);
    problems
}

/// Applies the rules of `millrace status` to this broker's own report.
pub fn collect_findings(components: &Components, collected: &mut Collected) {
    let node = &components.node;
    let mut broker = BrokerView {
        id: node.id.0,
        ..BrokerView::default()
    };
    add_report(
        &mut broker,
        build(components, Detail::Examples, |_, _| true),
        None,
    );
    let log_dirs = node.dirs.statuses().into_iter().map(|(dir, status)| LogDirView {
        broker: node.id.0,
        offline: node.dirs.is_offline(dir).then(String::new),
        usable_bytes: status.space.map(|space| space.usable_bytes()),
        total_bytes: status.space.map(|space| space.total_bytes),
        ..LogDirView::default()
    });
    let mut reports = Reports {
        brokers: Some(vec![broker]),
        log_dirs: log_dirs.collect(),
        ..Reports::default()
    };
    let now_ms = node.clock.wall().0;
    reports.certificates = CertificateInventory::default().into_views(&reports, now_ms);
    let snapshot = Snapshot {
        reports: &reports,
        metadata: None,
        now_ms,
    };
    for (labels, count) in metric::series(&rules::current(&snapshot, &Filter::ALL), Exporter::Broker) {
        collected.gauge_with_labels(metric::NAME, metric::HELP, &labels, count as f64);
    }
}
