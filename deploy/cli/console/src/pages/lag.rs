//! Renders the state and the lag of groups, the same way on every page.

use cli_io::terminal::times::format_duration;
use findings::Code;

use super::findings::is_visible;
use crate::monitor::groups::{GroupState, LagSummary};
use crate::monitor::offsets::TimeBehind;
use crate::monitor::progress::{GroupPartition, PartitionProblem};
use crate::request::ClusterView;
use crate::ui::format;
use crate::ui::href::Href;
use crate::ui::markup::{Markup, Tone, badge, link, or_dash, text};
use crate::ui::table::Table;

/// A group with its lag in some of its topics.
#[derive(Debug)]
pub struct GroupLag<'a> {
    pub name: &'a str,
    pub group: &'a GroupState,
    pub lag: LagSummary,
}

/// Returns the groups that the user may see, by name.
pub fn visible_groups<'a>(view: &'a ClusterView<'_>) -> impl Iterator<Item = (&'a str, &'a GroupState)> {
    let all = view.state.groups.iter().flat_map(|groups| &groups.by_name);
    all.filter(|(name, _)| view.access.sees_group(name))
        .map(|(name, group)| (name.as_str(), group))
}

/// Returns a group's lag in the topics that the user may see.
pub fn visible_lag(view: &ClusterView<'_>, group: &GroupState) -> LagSummary {
    LagSummary::of(visible_partitions(view, group), view.now_ms)
}

/// Returns a table for the rows of [`group_row`].
pub fn group_table(empty: Markup) -> Table {
    Table::new(
        &["group", "type", "state", "members", "lag", "time behind"],
        empty,
    )
    .numeric(3..6)
    .wide_only([1, 3, 5])
}

/// Returns the cells of a group.
pub fn group_row(view: &ClusterView<'_>, GroupLag { name, group, lag }: &GroupLag<'_>) -> Vec<Markup> {
    vec![
        link(
            if name.is_empty() { "(empty name)" } else { name },
            Href::group(name),
        ),
        text(group.description.kind()),
        state_badge(view, group),
        text(group.members.len()),
        records(lag),
        time_behind(lag.behind),
    ]
}

/// Returns the partitions of a group that the user may see.
pub fn visible_partitions<'a>(
    view: &'a ClusterView<'_>,
    group: &'a GroupState,
) -> impl Iterator<Item = &'a GroupPartition> {
    let topics = group.topics().filter(|(topic, _)| view.access.sees_topic(topic));
    topics.flat_map(|(_, partitions)| partitions)
}

/// Returns the state of a group, and its most urgent problem.
pub fn state_badge(view: &ClusterView<'_>, group: &GroupState) -> Markup {
    let state = group.description.state();
    if group.coordinator.is_none() {
        return badge(Tone::Bad, "No coordinator");
    }
    if let Some(label) = reported_problem(view, group.description.name()) {
        return Markup::from_iter([badge(Tone::Neutral, state), badge(Tone::Bad, label)]);
    }
    if group.is_rebalance_stuck {
        return Markup::from_iter([badge(Tone::Warning, state), badge(Tone::Bad, "stuck")]);
    }
    if group.has_problem
        && let Some(problem) = visible_partitions(view, group)
            .filter_map(|partition| partition.problem)
            .max()
    {
        return Markup::from_iter([badge(Tone::Neutral, state), problem_badge(problem)]);
    }
    match state {
        "Stable" => badge(Tone::Good, state),
        "Empty" => badge(Tone::Neutral, state),
        _ => badge(Tone::Warning, state),
    }
}

/// Returns a short label for the most urgent finding that a group's coordinator reports.
pub fn reported_problem(view: &ClusterView<'_>, group: &str) -> Option<&'static str> {
    let brokers = view.state.status.current()?.reports.brokers();
    let findings = brokers.iter().flat_map(|broker| &broker.findings);
    let own = findings.filter(|finding| {
        finding.code.is_about_group()
            && finding.subject.group.as_deref() == Some(group)
            && is_visible(view, finding)
    });
    Some(match own.map(|finding| finding.code).min()? {
        Code::GroupCrashLoop => "crash loop",
        Code::GroupPollTimeout => "poll timeout",
        Code::GroupInstanceDuplicated => "duplicate instance ID",
        Code::GroupAssignorsDiffer => "assignors differ",
        Code::GroupSessionTimeout => "session timeout",
        _ => "falling behind",
    })
}

/// Returns the label of a problem.
pub fn problem_badge(problem: PartitionProblem) -> Markup {
    match problem {
        PartitionProblem::NeverCommitted => badge(Tone::Warning, "never committed"),
        PartitionProblem::BeforeLogStart => badge(Tone::Warning, "before the log start"),
        PartitionProblem::BeyondLogEnd => badge(Tone::Warning, "beyond the log end"),
        PartitionProblem::Stalled => badge(Tone::Bad, "stuck"),
        PartitionProblem::Blocked => badge(Tone::Bad, "blocked by a transaction"),
    }
}

/// Returns an offset as a link to the records from there on.
pub fn offset_link(topic: &str, partition: i32, offset: i64) -> Markup {
    link(format::count(offset), Href::records_at(topic, partition, offset))
}

/// Returns the lag in records.
pub fn records(lag: &LagSummary) -> Markup {
    let bound = bound_sign(lag.is_partial || lag.has_uncommitted);
    or_dash(
        lag.records
            .map(|records| format!("{bound}{}", format::count(records))),
    )
}

/// Returns the lag in time.
pub fn time_behind(behind: Option<TimeBehind>) -> Markup {
    or_dash(behind.map(|behind| {
        let bound = bound_sign(behind.is_lower_bound);
        format!("{bound}{}", format_duration(behind.millis))
    }))
}

const fn bound_sign(is_lower_bound: bool) -> &'static str {
    if is_lower_bound { "≥ " } else { "" }
}
