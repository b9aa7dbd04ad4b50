//! The mirrors, with their lag and their problems.

use cli_client::mirrors::{MirrorLag, MirrorView, MirroredPartition};
use cli_io::terminal::shell_quote;
use cli_io::terminal::table::pluralize;
use cli_io::terminal::times::format_duration;
use metadata::mirror::MirrorState;

use super::findings::freshness;
use crate::request::{ClusterView, PageRequest};
use crate::ui::format;
use crate::ui::href::Href;
use crate::ui::markup::{Markup, Tone, badge, link, muted, or_dash, progress, prose, text};
use crate::ui::page::{Page, PageError};
use crate::ui::panels::{Card, notice, paragraph, stats};
use crate::ui::table::Table;

const PROBLEMS_MAX: usize = 10;

/// Shows what `millrace mirror status` shows.
pub fn show(request: &PageRequest) -> Result<Page, PageError> {
    let view = request.view()?;
    if !view.access.sees_cluster() {
        return Err(PageError::forbidden(
            "Mirrors need the Describe permission on the cluster.",
        ));
    }
    let page = Page::live("/mirrors", "Mirrors").with(freshness("the mirrors", &view.state.mirrors));
    let Some(mirrors) = &view.state.mirrors.value else {
        return Ok(page);
    };
    let none = mirrors.is_empty().then(|| {
        let hint = "This cluster has no mirrors. A mirror copies topics from another cluster at the same offsets; start with `millrace mirror plan`.";
        Card::new("mirror", "No mirrors").around([paragraph(prose(hint))])
    });
    Ok(page
        .with(none)
        .with(mirrors.iter().map(|mirror| card(request, &view, mirror))))
}

fn card(request: &PageRequest, view: &ClusterView<'_>, mirror: &MirrorView) -> Markup {
    let problems = [mirror.problems.clone(), mirror.partition_problems()].concat();
    let tone = match mirror.mirror.state {
        MirrorState::Running if mirror.partitions.iter().any(|partition| partition.stopped) => Tone::Bad,
        MirrorState::Running if problems.is_empty() => Tone::Good,
        MirrorState::Promoted => Tone::Good,
        MirrorState::Running | MirrorState::Paused => Tone::Warning,
    };
    let [records, time, copied] = lag_cells(&mirror.partitions);
    let summary = stats(vec![
        ("State", badge(tone, mirror.state)),
        ("Lag in records", records),
        ("Time behind", time),
        ("Copied", copied),
        ("Groups", text(format::count(mirror.groups))),
    ]);
    let mut notices = Vec::new();
    if view.access.sees_everything(&view.state) {
        notices.extend(
            problems
                .iter()
                .take(PROBLEMS_MAX)
                .map(|problem| notice(Tone::Bad, problem)),
        );
    }
    if notices.len() < problems.len() {
        let rest = pluralize(problems.len() - notices.len(), "problem");
        notices.push(notice(
            Tone::Warning,
            &format!("Not shown here: {rest}. See `millrace mirror status`."),
        ));
    }
    let topics: Vec<_> = mirror
        .topics()
        .filter(|partitions| view.access.sees_topic(&partitions[0].topic))
        .collect();
    let row = |all: &&[MirroredPartition]| {
        let topic = [
            link(&all[0].topic, Href::topic(&all[0].topic)),
            topic_state(mirror, all),
            text(format::count(all.len())),
        ];
        topic.into_iter().chain(lag_cells(all)).collect()
    };
    let table = Table::new(
        &[
            "topic",
            "state",
            "partitions",
            "lag in records",
            "time behind",
            "copied",
        ],
        text("The mirror has no topics yet."),
    );
    let table = table.numeric(2..5).page(request.position("page"), &topics, row);
    let note = format!("from {}", mirror.source);
    let history = Href::new("/history").with("path", format!("/mirrors/{}", mirror.name));
    Card::new("mirror", &mirror.name)
        .note(&note)
        .link("History", history)
        .around(
            [summary]
                .into_iter()
                .chain(notices)
                .chain([table, paragraph(prose(&next_step(mirror)))]),
        )
}

fn topic_state(mirror: &MirrorView, partitions: &[MirroredPartition]) -> Markup {
    match mirror.mirror.state {
        MirrorState::Promoted => badge(Tone::Neutral, "promoted"),
        _ if partitions.iter().any(MirroredPartition::needs_recopy) => badge(Tone::Bad, "needs a new copy"),
        MirrorState::Paused => badge(Tone::Warning, "paused"),
        _ if partitions.iter().any(|partition| partition.problem.is_some()) => {
            badge(Tone::Warning, "failing")
        }
        _ if partitions
            .iter()
            .all(|partition| partition.lag_records == Some(0)) =>
        {
            badge(Tone::Good, "caught up")
        }
        MirrorState::Running => badge(Tone::Neutral, "copying"),
    }
}

fn next_step(mirror: &MirrorView) -> String {
    let name = shell_quote(&mirror.name);
    match mirror.mirror.state {
        MirrorState::Running => format!("The topics reject writes until `millrace mirror promote {name}`."),
        MirrorState::Paused => format!("Nothing is copied until `millrace mirror resume {name}`."),
        MirrorState::Promoted => "The topics accept writes, and no longer follow the source.".to_owned(),
    }
}

fn lag_cells(partitions: &[MirroredPartition]) -> [Markup; 3] {
    let lag = MirrorLag::of(partitions);
    let millis = |seconds: u64| i64::try_from(seconds).unwrap_or(i64::MAX).saturating_mul(1000);
    [
        or_dash(lag.lag_records.map(format::count)),
        or_dash(lag.lag_seconds.map(|seconds| format_duration(millis(seconds)))),
        lag.percent_copied.map_or_else(|| muted("–"), progress),
    ]
}
