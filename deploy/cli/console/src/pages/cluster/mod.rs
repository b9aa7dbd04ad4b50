//! The overview: one verdict, the problems with their causes, the traffic, and the nodes.

mod balancer;
mod consumers;
mod nodes;
mod verdict;

use findings::explain::Health;
use findings::{Finding, Focus};
use verdict::Verdict;

use super::findings::{current, is_visible, list, points};
use super::lag::visible_groups;
use crate::request::{ClusterView, PageRequest};
use crate::ui::chart::{Chart, Combine};
use crate::ui::format;
use crate::ui::href::Href;
use crate::ui::markup::{Markup, Tone, link, muted, or_dash, text};
use crate::ui::page::{Page, PageError};
use crate::ui::panels::{Card, banner, columns, loading, notice, stats};

/// Shows the overview.
pub fn show(request: &PageRequest) -> Result<Page, PageError> {
    let view = request.view()?;
    let page = Page::live("/", "Overview");
    if view.state.status.value.is_none() && view.state.status.error.is_none() {
        return Ok(page.with([loading("Connecting to the cluster…")]));
    }
    let findings = current(&view, Focus::Cluster);
    let mut verdict = Verdict::new(&view, &findings);
    let is_of_group = |finding: &Finding| finding.code.is_about_group() && is_visible(&view, finding);
    if verdict.health == Health::Healthy && findings.iter().any(is_of_group) {
        verdict.health = Health::Degraded;
        verdict.title = "Some groups have problems";
    }
    let mut problems = list(&view, findings);
    let groups = consumers::stuck_groups(&view);
    if verdict.health == Health::Healthy && !groups.is_empty() {
        verdict.health = Health::Degraded;
        verdict.title = "Some groups are stuck";
    }
    problems.extend(groups);
    let page = page
        .with([banner(verdict.health.into(), verdict.title, &verdict.summary)])
        .with((!problems.is_empty()).then(|| Card::new("problems", "Problems").around(problems)))
        .with([totals(&view)]);
    if !view.access.sees_cluster() {
        let message = "The brokers, the quorum and the traffic need the Describe permission on the cluster.";
        return Ok(page.with([notice(Tone::Neutral, message)]));
    }
    let no_history = if view.state.metadata.value.is_none() {
        view.state.metadata.error.as_ref()
    } else {
        None
    };
    Ok(page
        .with(no_history.map(|error| {
            notice(
                Tone::Neutral,
                &format!("Causes and the history need a controller: {error}"),
            )
        }))
        .with(traffic(&view, request))
        .with(nodes::cards(&view, request))
        .with(balancer::card(&view, request)))
}

fn totals(view: &ClusterView<'_>) -> Markup {
    let topics: Vec<_> = view
        .state
        .topics()
        .filter(|topic| view.access.sees_topic(&topic.name))
        .collect();
    let brokers = nodes::brokers(&view.state);
    let serving = brokers
        .iter()
        .filter(|broker| !broker.fenced && broker.answers != Some(false))
        .count();
    let sizes = topics
        .iter()
        .filter_map(|topic| view.state.sizes.by_topic.get(&topic.name));
    stats(vec![
        (
            "Brokers serving",
            Markup::from_iter([text(serving), muted(&format!("of {}", brokers.len()))]),
        ),
        ("Topics", link(format::count(topics.len()), Href::new("/topics"))),
        (
            "Partitions",
            text(format::count(
                topics.iter().map(|topic| topic.partitions.len()).sum::<usize>(),
            )),
        ),
        (
            "Groups",
            link(format::count(visible_groups(view).count()), Href::new("/groups")),
        ),
        (
            "On disk",
            or_dash(
                sizes
                    .copied()
                    .reduce(u64::saturating_add)
                    .map(cli_io::terminal::table::format_bytes),
            ),
        ),
    ])
}

fn traffic(view: &ClusterView<'_>, request: &PageRequest) -> [Markup; 3] {
    let traffic = &view.state.traffic;
    let empty = "No samples yet";
    let charts = [
        Chart {
            title: "Throughput",
            format: format::byte_rate,
            combine: Combine::Mean,
            empty,
            lines: vec![
                ("in", points(&traffic.bytes_in)),
                ("out", points(&traffic.bytes_out)),
            ],
        },
        Chart {
            title: "Records",
            format: format::record_rate,
            combine: Combine::Mean,
            empty,
            lines: vec![("in", points(&traffic.records_in))],
        },
        Chart {
            title: "Produce latency",
            format: format::millis,
            combine: Combine::Max,
            empty: "No Produce requests yet",
            lines: vec![
                ("p50", points(&traffic.produce_p50_ms)),
                ("p99", points(&traffic.produce_p99_ms)),
            ],
        },
        Chart {
            title: "Errors of producers and consumers",
            format: format::record_rate,
            combine: Combine::Mean,
            empty,
            lines: vec![("errors", points(&traffic.errors))],
        },
    ];
    let [throughput, records, latency, errors] = charts.map(|chart| chart.render(request.chart_range()));
    [
        request.chart_ranges(),
        columns([throughput, records]),
        columns([latency, errors]),
    ]
}
