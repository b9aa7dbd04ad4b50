//! The metadata log as a timeline, with the latest failovers and their phases.

pub mod diff;
mod tabs;
mod visible;

use askama::Template;
use cli_admin::metadata::point::HistoryPoint;
use findings::OriginView;
use metadata_history::history::{Path, Step};
use tabs::{history_page, path_field, path_param, point_param};
use visible::{ChangeList, Scope};

use super::findings::freshness;
use crate::monitor::failovers::Failover;
use crate::monitor::timeline::Timeline;
use crate::request::{ClusterView, PageRequest};
use crate::ui::form::filter_form;
use crate::ui::format;
use crate::ui::href::Href;
use crate::ui::markup::{Link, Markup, Tone, badge, link, text};
use crate::ui::page::{Page, PageError};
use crate::ui::panels::{Card, paragraph};
use crate::ui::table::{Pager, Table};

const ENTRIES_PER_PAGE: usize = 30;
const PARTITIONS_PER_ENTRY: usize = 10;
const FAILOVERS_SHOWN: usize = 3;

#[derive(Template)]
#[template(path = "history.html", block = "timeline")]
struct TimelineView {
    entries: Vec<Entry>,
}

struct Entry {
    offset: i64,
    time: String,
    summary: Markup,
    author: Markup,
    changes: Markup,
    links: Markup,
    is_open: bool,
}

#[derive(Template)]
#[template(path = "history.html", block = "failover")]
struct FailoverView<'a> {
    title: &'a str,
    time: String,
    extras: Markup,
    /// The time since the first phase, and the text.
    phases: Vec<(String, Markup)>,
}

/// Shows the changes under the parameter `path`, back from the parameter `to`.
pub fn show(request: &PageRequest) -> Result<Page, PageError> {
    let view = request.view()?;
    let params = &request.params;
    let fields = vec![
        path_field(params),
        params.field("to", "Up to offset or time").placeholder("now"),
    ];
    let page = history_page("/history", params).with([filter_form("/history", fields, "Show")]);
    let (prefix, to) = match path_param(params).and_then(|path| Ok((path, point_param(params, "to")?))) {
        Ok(parsed) => parsed,
        Err(error) => return Ok(page.with_error(&error)),
    };
    let page = page
        .into_live()
        .with(freshness("the history", &view.state.metadata));
    let Some(metadata) = &view.state.metadata.value else {
        return Ok(page);
    };
    let shows_failovers = prefix == Path::default() && view.access.sees_cluster();
    Ok(page
        .with(shows_failovers.then(|| failovers(&view, to)).flatten())
        .with([timeline(&view, &metadata.timeline, &prefix, to, request)]))
}

fn timeline(
    view: &ClusterView<'_>,
    timeline: &Timeline,
    prefix: &Path,
    to: HistoryPoint,
    request: &PageRequest,
) -> Markup {
    let scope = Scope {
        access: &view.access,
        prefix,
        limit: PARTITIONS_PER_ENTRY,
    };
    let steps = timeline
        .steps
        .iter()
        .rev()
        .skip_while(|step| to.compare_step(step).is_some_and(|order| order.is_gt()));
    // A step from nothing to a snapshot is where the history starts, not a change.
    let steps = steps.filter(|step| step.origin.is_some() || !step.before.is_empty());
    let mut visible = steps
        .map(|step| (step, scope.changes(&step.before, &step.after, &step.delta)))
        .filter(|(_, list)| !list.changes.is_empty());
    let entries: Vec<Entry> = visible
        .by_ref()
        .take(ENTRIES_PER_PAGE)
        .map(|(step, list)| entry(view, step, &list, prefix, to))
        .collect();
    let older = visible
        .next()
        .map(|(step, _)| Link::new("Older", request.here().with("to", last_offset(step))));
    let summary = if older.is_some() || timeline.is_complete() {
        String::new()
    } else {
        "The console keeps only the latest changes. millrace metadata log shows all that the controllers retain.".to_owned()
    };
    let pager = (older.is_some() || !summary.is_empty()).then(|| {
        Markup::of(&Pager {
            summary,
            links: Vec::from_iter(older),
        })
    });
    let list = if entries.is_empty() {
        Table::empty("There are no changes here, or none that you may see.")
    } else {
        Markup::of(&TimelineView { entries })
    };
    Card::new("timeline", "Changes")
        .note("newest first")
        .around([list].into_iter().chain(pager))
}

fn last_offset(step: &Step) -> i64 {
    step.after.next_offset.0 - 1
}

fn entry(view: &ClusterView<'_>, step: &Step, list: &ChangeList, prefix: &Path, to: HistoryPoint) -> Entry {
    let author = step.origin.as_deref().map(|origin| {
        let reason = Some(view.access.redact(&origin.provenance.reason)).filter(|reason| !reason.is_empty());
        format!(
            "by {}",
            OriginView {
                reason,
                ..OriginView::from(origin)
            }
            .actor_and_reason()
        )
    });
    let compare = Href::new("/history/diff")
        .with("from", step.before.next_offset.0.max(1) - 1)
        .with("path", prefix);
    let links = [
        link("Only this change", compare.clone().with("to", last_offset(step))),
        text("·"),
        link("From here until now", compare),
    ];
    Entry {
        offset: last_offset(step),
        time: step.origin.as_ref().map_or_else(
            || "a gap".to_owned(),
            |origin| format::time(origin.provenance.wall_time_ms),
        ),
        summary: text(list.summary()),
        author: text(author.unwrap_or_else(|| "the individual changes are not retained".to_owned())),
        changes: list.render(),
        links: if step.before.is_empty() {
            Markup::default()
        } else {
            paragraph(links.into_iter().collect())
        },
        is_open: to == HistoryPoint::Offset(last_offset(step)),
    }
}

fn failovers(view: &ClusterView<'_>, to: HistoryPoint) -> Option<Markup> {
    let steps = &view.state.metadata.value.as_ref()?.timeline.steps;
    let until_ms = match to {
        HistoryPoint::Now => i64::MAX,
        HistoryPoint::Time(ms) => ms.saturating_add(999),
        HistoryPoint::Offset(offset) => {
            steps
                .iter()
                .rfind(|step| last_offset(step) <= offset)?
                .origin
                .as_ref()?
                .provenance
                .wall_time_ms
        }
    };
    let earlier = view
        .state
        .failovers
        .all
        .iter()
        .rev()
        .filter(|failover| failover.phases[0].time_ms <= until_ms);
    let shown: Vec<_> = earlier
        .take(FAILOVERS_SHOWN)
        .map(|entry| failover(view, entry))
        .collect();
    (!shown.is_empty()).then(|| Card::new("failovers", "Latest failovers").around(shown))
}

fn failover(view: &ClusterView<'_>, failover: &Failover) -> Markup {
    let start_ms = failover.phases[0].time_ms;
    let phases = failover.phases.iter().map(|phase| {
        let elapsed = match phase.time_ms - start_ms {
            ms @ ..60_000 => format!("{:.2} s", ms as f64 / 1000.0),
            ms => cli_io::terminal::times::format_duration(ms),
        };
        let reason = view.access.redact(&phase.reason);
        (
            elapsed,
            text(if reason.is_empty() {
                phase.text.clone()
            } else {
                format!("{}: {reason}", phase.text)
            }),
        )
    });
    let compare = failover.offsets.map(|(first, last)| {
        link(
            "What changed",
            Href::new("/history/diff")
                .with("from", first - 1)
                .with("to", last),
        )
    });
    let ongoing = (!failover.is_complete).then(|| badge(Tone::Warning, "not recovered yet"));
    Markup::of(&FailoverView {
        title: &failover.title,
        time: format::time(start_ms),
        extras: ongoing.into_iter().chain(compare).collect(),
        phases: phases.collect(),
    })
}
