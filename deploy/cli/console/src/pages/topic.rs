//! One topic: its state and the reasons for it, its rate, its groups and its partitions.

use std::sync::Arc;

use axum::http::StatusCode;
use cli_client::describe::{PartitionView, TopicView};
use cli_client::slow_producers;
use cli_io::terminal::table::{format_bytes, format_ids};
use findings::Focus;

use super::findings::{current, freshness, list, points};
use super::lag::{GroupLag, group_row, group_table, visible_groups};
use super::topics;
use crate::monitor::groups::LagSummary;
use crate::request::{ClusterView, PageRequest};
use crate::ui::chart::{Chart, Combine};
use crate::ui::format;
use crate::ui::href::Href;
use crate::ui::markup::{Link, Markup, Tone, badge, link, or_dash, text};
use crate::ui::page::{Page, PageError};
use crate::ui::panels::{Card, notice, stats};
use crate::ui::table::Table;

/// `millrace clients` lists all of them.
const SLOW_PRODUCERS_MAX: usize = 5;

/// Returns an empty page with a topic's title and tabs.
pub fn topic_page(view: &ClusterView<'_>, name: &str, current_tab: &str) -> Page {
    let tabs = [
        ("Partitions", Href::topic(name)),
        ("Traffic", Href::new("/topic/traffic").with("name", name)),
        ("Records", Href::records(name)),
        ("Configuration", Href::config(format!("topic:{name}"))),
        (
            "History",
            Href::new("/history").with("path", format!("/topics/{name}")),
        ),
    ];
    let tabs = tabs
        .into_iter()
        .map(|(label, href)| (Link::new(label, href), label == current_tab))
        .collect();
    let mut page = Page {
        tabs,
        ..Page::new("/topics", name)
    };
    let dead_letters = view
        .state
        .topic_override(name, "errors.deadletterqueue.group.enable");
    if dead_letters.is_some_and(|value| value.trim().eq_ignore_ascii_case("true")) {
        page = page.action(
            "Replay dead letters",
            Href::new("/change/replay").with("topic", name),
        );
    }
    page.action(
        "Produce a record",
        Href::new("/change/record").with("topic", name),
    )
}

/// Returns a topic that the user may see.
///
/// # Errors
/// The same error for a hidden topic as for one that does not exist.
pub fn visible_topic(view: &ClusterView<'_>, name: &str) -> Result<Arc<TopicView>, PageError> {
    if view.state.topics.value.is_none() {
        let reason = view
            .state
            .topics
            .error
            .as_deref()
            .unwrap_or("it has only just started");
        return Err(PageError::new(
            StatusCode::SERVICE_UNAVAILABLE,
            format!("The console has not read the topics yet: {reason}"),
        ));
    }
    match view.state.topic(name) {
        Some(topic) if view.access.sees_topic(name) => Ok(topic.clone()),
        _ => Err(PageError::new(
            StatusCode::NOT_FOUND,
            "This topic does not exist, or you may not describe it.",
        )),
    }
}

/// Shows the topic of the parameter `name`.
pub fn show(request: &PageRequest) -> Result<Page, PageError> {
    let view = request.view()?;
    let name = request.params.get("name");
    let topic = match visible_topic(&view, name) {
        Ok(topic) => topic,
        // The console may not have seen a new topic yet.
        Err(error) => return Ok(Page::from(error).into_live()),
    };
    let rate = view
        .state
        .offsets
        .topic(name)
        .map(|history| points(&history.rate))
        .unwrap_or_default();
    let chart = Chart {
        title: "Records",
        format: format::record_rate,
        combine: Combine::Mean,
        empty: "No samples yet",
        lines: vec![("in", rate)],
    };
    let page = Page {
        badges: topics::state_badge(&view, &topic),
        ..topic_page(&view, name, "Partitions").into_live()
    };
    let change = |path| Href::new(path).with("topic", name);
    Ok(page
        .action("Add partitions", change("/change/partitions"))
        .action("Delete records", change("/change/delete-records"))
        .action("Delete topic", change("/change/delete-topic"))
        .with(freshness("the topic", &view.state.topics))
        .with(problem(&view, name))
        .with(slow_producers(&view, name))
        .with([
            totals(&view, &topic),
            request.chart_ranges(),
            chart.render(request.chart_range()),
            groups(&view, name, request),
            partitions(&view, &topic, request),
        ]))
}

fn problem(view: &ClusterView<'_>, name: &str) -> Option<Markup> {
    let blocks = list(view, current(view, Focus::Topic(name, None)));
    (!blocks.is_empty()).then(|| Card::new("problems", "Why").around(blocks))
}

fn slow_producers(view: &ClusterView<'_>, topic: &str) -> Vec<Markup> {
    if !view.access.sees_cluster() {
        return Vec::new();
    }
    let status = view.state.status.current();
    let brokers = status.iter().flat_map(|status| status.reports.brokers());
    let mut producers: Vec<_> = brokers
        .flat_map(|broker| &broker.slow_producers)
        .filter(|producer| producer.topic == topic)
        .cloned()
        .collect();
    slow_producers::deduplicate(&mut producers);
    // A client chooses its ID, so a backtick in it must not start a command.
    let advice = producers
        .iter()
        .map(|producer| producer.advice().replace('`', "'"));
    advice
        .take(SLOW_PRODUCERS_MAX)
        .map(|advice| notice(Tone::Warning, &advice))
        .collect()
}

fn totals(view: &ClusterView<'_>, topic: &TopicView) -> Markup {
    let remote = Some(view.state.sizes.remote_bytes(&topic.name)).filter(|bytes| *bytes > 0);
    let mut items = vec![
        ("Partitions", text(format::count(topic.partitions.len()))),
        (
            "Replication factor",
            or_dash(view.state.reassignments.replication_factor(topic)),
        ),
        ("Records", topics::record_count(view, &topic.name)),
        ("Storage", topics::storage(view, topic)),
        (
            "On disk, all replicas",
            or_dash(
                view.state
                    .sizes
                    .by_topic
                    .get(&topic.name)
                    .copied()
                    .map(format_bytes),
            ),
        ),
    ];
    items.extend(remote.map(|bytes| ("In the object store", text(format_bytes(bytes)))));
    stats(items)
}

fn groups(view: &ClusterView<'_>, topic: &str, request: &PageRequest) -> Markup {
    let reading = visible_groups(view).filter_map(|(name, group)| {
        let (_, partitions) = group.topics().find(|(other, _)| *other == topic)?;
        Some(GroupLag {
            name,
            group,
            lag: LagSummary::of(partitions.iter(), view.now_ms),
        })
    });
    let mut groups: Vec<_> = reading.collect();
    groups.sort_by_key(|group| std::cmp::Reverse(group.lag.records));
    let table =
        group_table(text("No group reads this topic.")).page(request.position("groups"), &groups, |group| {
            group_row(view, group)
        });
    Card::new("groups", "Groups").around([table])
}

fn partitions(view: &ClusterView<'_>, topic: &TopicView, request: &PageRequest) -> Markup {
    let row = |partition: &PartitionView| {
        let offsets = view.state.offsets.partition(&topic.name, partition.partition);
        let size = view.state.sizes.partition_bytes(&topic.name, partition.partition);
        vec![
            link(
                partition.partition.to_string(),
                Href::records(&topic.name).with("partition", partition.partition),
            ),
            partition.leader.map_or_else(|| badge(Tone::Bad, "none"), text),
            text(format_ids(&partition.replicas)),
            if view
                .state
                .reassignments
                .is_under_replicated(&topic.name, partition)
            {
                badge(Tone::Warning, &format_ids(&partition.in_sync))
            } else {
                text(format_ids(&partition.in_sync))
            },
            or_dash(
                partition
                    .eligible_leaders
                    .as_deref()
                    .filter(|ids| !ids.is_empty())
                    .map(format_ids),
            ),
            or_dash((!partition.offline.is_empty()).then(|| format_ids(&partition.offline))),
            or_dash(partition.leader_epoch),
            or_dash(offsets.and_then(|offsets| offsets.log_start).map(format::count)),
            or_dash(
                offsets
                    .and_then(|offsets| offsets.high_watermark)
                    .map(format::count),
            ),
            or_dash(
                offsets
                    .and_then(|offsets| offsets.record_count())
                    .map(format::count),
            ),
            or_dash(size.map(format_bytes)),
        ]
    };
    let labels = [
        "partition",
        "leader",
        "replicas",
        "ISR",
        "ELR",
        "offline",
        "leader epoch",
        "log start",
        "high watermark",
        "records",
        "size",
    ];
    let table = Table::new(&labels, Markup::default())
        .numeric(6..11)
        .wide_only([2, 4, 5, 6, 7, 8])
        .page(request.position("page"), &topic.partitions, row);
    Card::new("partitions", "Partitions")
        .note("record counts include transaction markers, and offsets that compaction has emptied")
        .around([table])
}
