//! One group: why it is stuck, its lag over time, its members and its partitions.

use super::group_state::group_findings;
use std::collections::BTreeMap;

use axum::http::StatusCode;
use cli_admin::group::members::MemberView;
use cli_client::groups::{GroupDescription, PartitionSet, format_partitions};

use super::findings::{list, to_diagnosis};
use super::group_state::explain;
use super::lag::{self, visible_lag};
use crate::monitor::groups::GroupState;
use crate::monitor::progress::GroupPartition;
use crate::request::{ClusterView, PageRequest};
use crate::ui::chart::{Chart, Combine};
use crate::ui::format;
use crate::ui::href::Href;
use crate::ui::markup::{Link, Markup, Tone, badge, code, link, muted, or_dash, text};
use crate::ui::page::{Page, PageError};
use crate::ui::panels::{Card, loading, stats};
use crate::ui::table::Table;

/// Returns an empty page with a group's title and tabs.
pub fn group_page(name: &str, current_tab: &str) -> Page {
    let tabs = [
        ("State", Href::group(name)),
        (
            "Joins and rebalances",
            Href::new("/group/history").with("name", name),
        ),
    ];
    Page {
        tabs: tabs
            .map(|(label, href)| (Link::new(label, href), label == current_tab))
            .into(),
        ..Page::new("/groups", name)
    }
}

/// Shows the group of the parameter `name`.
pub fn show(request: &PageRequest) -> Result<Page, PageError> {
    let view = request.view()?;
    let name = request.params.get("name");
    let Some(history) = &view.state.groups else {
        return Ok(Page::live("/groups", name).with([loading("Reading the groups…")]));
    };
    let group = match history.by_name.get(name) {
        Some(group) if view.access.sees_group(name) => group,
        _ => {
            let error = PageError::new(
                StatusCode::NOT_FOUND,
                "This group does not exist, or you may not describe it.",
            );
            return Ok(Page::from(error).into_live());
        }
    };
    let partitions: Vec<_> = lag::visible_partitions(&view, group).collect();
    let lag = visible_lag(&view, group);
    let totals = stats(vec![
        ("Lag", lag::records(&lag)),
        ("Time behind", lag::time_behind(lag.behind)),
        ("Members", text(group.members.len())),
        (
            "Assignor",
            or_dash(Some(group.description.assignor()).filter(|assignor| !assignor.is_empty())),
        ),
        (
            "Coordinator",
            or_dash(group.coordinator.map(|id| format!("broker {id}"))),
        ),
    ]);
    let badges = Markup::from_iter([
        lag::state_badge(&view, group),
        badge(Tone::Neutral, group.description.kind()),
    ]);
    let why = Card::new("why", "State").link("Configuration", Href::config(format!("group:{name}")));
    let state = Markup::of(&to_diagnosis(&explain(&view, group, &partitions), &view.access));
    Ok(Page {
        badges,
        ..group_page(name, "State").into_live()
    }
    .action("Reset offsets", Href::new("/change/offsets").with("group", name))
    .action(
        "Delete group",
        Href::new("/change/delete-group").with("group", name),
    )
    .with([
        why.around(
            list(&view, group_findings(&view, name))
                .into_iter()
                .chain([state]),
        ),
        totals,
        request.chart_ranges(),
        lag_chart(&view, group).render(request.chart_range()),
        members(&view, group, request),
        partition_table(&view, group, &partitions, request),
    ]))
}

fn lag_chart(view: &ClusterView<'_>, group: &GroupState) -> Chart<'static> {
    let mut sums: BTreeMap<u32, f32> = BTreeMap::new();
    for (_, series) in group
        .lag_by_topic
        .iter()
        .filter(|(topic, _)| view.access.sees_topic(topic))
    {
        series
            .points()
            .for_each(|point| *sums.entry(point.seconds).or_default() += point.value);
    }
    let lines = vec![("records", sums.into_iter().collect())];
    Chart {
        title: "Lag",
        format: format::compact,
        combine: Combine::Max,
        empty: "No committed offsets yet",
        lines,
    }
}

fn members(view: &ClusterView<'_>, group: &GroupState, request: &PageRequest) -> Markup {
    let visible = |mut set: PartitionSet| {
        set.retain(|topic, partitions| !partitions.is_empty() && view.access.sees_topic(topic));
        set
    };
    let row = |member: &MemberView| {
        let current = visible(
            member
                .partitions
                .iter()
                .map(|(topic, list)| (topic.clone(), list.iter().copied().collect()))
                .collect(),
        );
        let target = member
            .target_partitions
            .clone()
            .map(visible)
            .filter(|target| *target != current);
        let (current, target) = match &member.streams {
            Some(member) => (
                member.tasks.format(),
                (member.target_tasks != member.tasks).then(|| member.target_tasks.format()),
            ),
            None => (
                format_partitions(&current).replace(',', ", "),
                target.as_ref().map(format_partitions),
            ),
        };
        let target = target.map(|target| muted(&format!("→ {target}")));
        let instance = member
            .instance
            .as_ref()
            .map(|id| muted(&format!("instance {id}")));
        vec![
            [code(&member.id)].into_iter().chain(instance).collect(),
            text(&member.client),
            text(member.host.trim_start_matches('/')),
            or_dash(member.epoch),
            [text(current)].into_iter().chain(target).collect(),
        ]
    };
    let table = Table::new(
        &["member", "client ID", "host", "epoch", "assignment"],
        text("The group has no members."),
    )
    .numeric([3])
    .wide_only([0, 3]);
    Card::new("members", "Members").around([table.page(request.position("members"), &group.members, row)])
}

fn partition_table(
    view: &ClusterView<'_>,
    group: &GroupState,
    partitions: &[&GroupPartition],
    request: &PageRequest,
) -> Markup {
    let is_share = matches!(group.description, GroupDescription::Share(_));
    let row = |partition: &&GroupPartition| {
        let it = &partition.view;
        let owner = if is_share {
            let shared = group
                .share_partitions
                .iter()
                .find(|other| (&other.topic, other.partition) == (&it.topic, it.partition));
            let in_flight = shared.and_then(|partition| partition.in_flight.as_ref());
            or_dash(
                in_flight
                    .map(|counts| format!("{} acquired, {} available", counts.acquired, counts.available)),
            )
        } else {
            or_dash(
                group
                    .members
                    .iter()
                    .find(|member| Some(&member.id) == it.member.as_ref())
                    .map(|member| &member.client),
            )
        };
        vec![
            link(&it.topic, Href::topic(&it.topic)),
            text(it.partition),
            it.committed.map_or_else(
                || muted("–"),
                |offset| lag::offset_link(&it.topic, it.partition, offset),
            ),
            or_dash(it.log_end.map(format::count)),
            lag_cell(partition),
            lag::time_behind(partition.time_behind(view.now_ms)),
            owner,
        ]
    };
    let (offset, owner) = if is_share {
        ("start offset", "in flight")
    } else {
        ("committed", "client ID")
    };
    let labels = [
        "topic",
        "partition",
        offset,
        "high watermark",
        "lag",
        "time behind",
        owner,
    ];
    let table = Table::new(&labels, text("The group has no offsets."))
        .numeric(1..6)
        .wide_only([2, 3, 6]);
    Card::new("partitions", "Partitions").around([table.page(request.position("page"), partitions, row)])
}

fn lag_cell(partition: &GroupPartition) -> Markup {
    let view = &partition.view;
    let remark = match (partition.problem, view.lag) {
        (Some(problem), _) => lag::problem_badge(problem),
        (None, Some(1..)) if view.log_end.is_some() && !partition.has_lag() => {
            muted("only markers or aborted records:")
        }
        _ => Markup::default(),
    };
    let position = view
        .position_lag
        .map(|lag| muted(&format!("{} from the position", format::count(lag))));
    [remark, or_dash(view.lag.map(format::count))]
        .into_iter()
        .chain(position)
        .collect()
}
