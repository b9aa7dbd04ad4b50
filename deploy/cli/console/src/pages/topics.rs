//! The list of topics.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use cli_client::describe::TopicView;
use cli_io::terminal::table::{format_bytes, pluralize};
use metadata::security::{Operation, ResourceType};
use metadata::tiering::INTERNAL_TOPICS;

use super::findings::freshness;
use super::lag::{self, visible_groups};
use crate::monitor::groups::LagSummary;
use crate::request::{ClusterView, PageRequest};
use crate::ui::form::{Control, Field, filter_form};
use crate::ui::format;
use crate::ui::href::Href;
use crate::ui::markup::{Markup, Tone, badge, link, muted, or_dash, text};
use crate::ui::page::{Page, PageError};
use crate::ui::panels::Card;
use crate::ui::table::Table;

const LABELS: [&str; 10] = [
    "topic",
    "state",
    "storage",
    "partitions",
    "size",
    "records",
    "rate",
    "largest lag",
    "time behind",
    "groups",
];

/// The groups that read a topic, and the one with the largest lag.
#[derive(Clone, Copy, Debug, Default)]
struct Readers<'a> {
    count: usize,
    slowest: &'a str,
    lag: LagSummary,
}

/// Shows the topics whose names contain the parameter `search`.
pub fn show(request: &PageRequest) -> Result<Page, PageError> {
    let view = request.view()?;
    let params = &request.params;
    let page = Page::live("/topics", "Topics").action("Create topic", Href::new("/change/topic"));
    let search = params.get("search").trim().to_lowercase();
    let sort = params.get("sort");
    let readers = readers(&view);
    let mut topics: Vec<&TopicView> = view.state.topics().map(AsRef::as_ref).collect();
    topics.retain(|topic| topic.name.to_lowercase().contains(&search) && view.access.sees_topic(&topic.name));
    let readers_of = |topic: &TopicView| readers.get(topic.name.as_str()).copied().unwrap_or_default();
    topics.sort_by_cached_key(|topic| {
        Reverse(match sort {
            "partitions" => topic.partitions.len() as i64,
            "records" => offset_count(&view, &topic.name).unwrap_or(-1),
            "size" => size(&view, &topic.name).unwrap_or(0) as i64,
            "rate" => (rate(&view, &topic.name).unwrap_or(0.0) * 1000.0) as i64,
            "lag" => readers_of(topic).lag.records.unwrap_or(-1),
            _ => -i64::from(INTERNAL_TOPICS.contains(&topic.name.as_str())),
        })
    });
    let empty = text(if search.is_empty() {
        "There are no topics yet, or none that you may describe."
    } else {
        "No topic matches the search."
    });

    let keys = [
        (0, ""),
        (3, "partitions"),
        (4, "size"),
        (5, "records"),
        (6, "rate"),
        (7, "lag"),
    ];
    let table = Table::new(&LABELS, empty)
        .numeric(3..9)
        .wide_only([2, 3, 5, 6, 8, 9])
        .sortable(&request.here(), sort, &keys);
    let table = table.page(request.position("page"), &topics, |topic| {
        row(&view, topic, readers_of(topic))
    });
    let fields = vec![
        params
            .field("search", "Name contains")
            .control(Control::Input("search")),
        Field::hidden("sort", sort),
    ];
    Ok(page
        .with([filter_form("/topics", fields, "Search")])
        .with(freshness("the topics", &view.state.topics))
        .with(
            view.state
                .topics
                .value
                .is_some()
                .then(|| Card::new("topics", pluralize(topics.len(), "topic")).around([table])),
        ))
}

fn readers<'a>(view: &'a ClusterView<'_>) -> BTreeMap<&'a str, Readers<'a>> {
    let mut by_topic: BTreeMap<&str, Readers<'_>> = BTreeMap::new();
    for (name, group) in visible_groups(view) {
        for (topic, partitions) in group.topics() {
            let readers = by_topic.entry(topic).or_default();
            let lag = LagSummary::of(partitions.iter(), view.now_ms);
            if readers.count == 0 || readers.lag.records < lag.records {
                readers.slowest = name;
                readers.lag = lag;
            }
            readers.count += 1;
        }
    }
    by_topic
}

fn row(view: &ClusterView<'_>, topic: &TopicView, readers: Readers<'_>) -> Vec<Markup> {
    let others = (readers.count > 1).then(|| muted(&format!("and {} more", readers.count - 1)));
    let groups = (readers.count > 0).then(|| link(readers.slowest, Href::group(readers.slowest)));
    vec![
        link(&topic.name, Href::topic(&topic.name)),
        state_badge(view, topic),
        storage(view, topic),
        text(format::count(topic.partitions.len())),
        or_dash(size(view, &topic.name).map(format_bytes)),
        record_count(view, &topic.name),
        or_dash(rate(view, &topic.name).map(format::record_rate)),
        lag::records(&readers.lag),
        lag::time_behind(readers.lag.behind),
        groups.into_iter().chain(others).collect(),
    ]
}

/// Returns the state of a topic's worst partition.
pub fn state_badge(view: &ClusterView<'_>, topic: &TopicView) -> Markup {
    let moving = &view.state.reassignments;
    match &topic.partitions {
        all if all.iter().any(|partition| partition.leader.is_none()) => badge(Tone::Bad, "no leader"),
        all if all
            .iter()
            .any(|partition| moving.is_under_replicated(&topic.name, partition)) =>
        {
            badge(Tone::Warning, "under-replicated")
        }
        _ => badge(Tone::Good, "in sync"),
    }
}

/// Returns the kind of a topic's storage.
pub fn storage(view: &ClusterView<'_>, topic: &TopicView) -> Markup {
    let kind = |image: &metadata::image::Image| match image.topic_by_name(&topic.name)?.id {
        id if image.is_diskless(id) => Some("diskless"),
        id if image.is_tiered(id) => Some("tiered"),
        _ => Some("classic"),
    };
    let kind = or_dash(view.state.image().and_then(kind));
    if is_compacted(view, &topic.name) {
        Markup::from_iter([kind, badge(Tone::Neutral, "compacted")])
    } else {
        kind
    }
}

fn is_compacted(view: &ClusterView<'_>, topic: &str) -> bool {
    let state = &view.state;
    let policy = state
        .topic_override(topic, "cleanup.policy")
        .or(state.default_cleanup_policy.as_deref());
    state.image().is_some()
        && policy.is_some_and(|policy| policy.contains("compact"))
        && view
            .access
            .allows(Operation::DescribeConfigs, ResourceType::Topic, topic)
}

/// Returns the number of a topic's offsets, which is only an upper bound of its records if it is compacted.
pub fn record_count(view: &ClusterView<'_>, topic: &str) -> Markup {
    match offset_count(view, topic) {
        Some(count @ 1..) if is_compacted(view, topic) => text(format!("≤ {}", format::count(count))),
        count => or_dash(count.map(format::count)),
    }
}

fn offset_count(view: &ClusterView<'_>, topic: &str) -> Option<i64> {
    view.state.offsets.topic(topic)?.record_count
}

/// Returns the bytes on all replicas and in the object store.
pub fn size(view: &ClusterView<'_>, topic: &str) -> Option<u64> {
    view.state
        .sizes
        .by_topic
        .get(topic)
        .map(|local| local + view.state.sizes.remote_bytes(topic))
}

/// Returns the records per second.
pub fn rate(view: &ClusterView<'_>, topic: &str) -> Option<f64> {
    view.state.offsets.topic(topic)?.rate.latest()
}
