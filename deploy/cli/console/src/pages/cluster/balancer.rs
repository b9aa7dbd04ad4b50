//! The overview's card of the balancer: its moves, why it waits, and the goals that it cannot meet.

use cli_io::terminal::table::format_bytes;
use findings::snapshot::{MoveView, UnmetGoalView};

use crate::request::{ClusterView, PageRequest};
use crate::ui::format;
use crate::ui::href::Href;
use crate::ui::markup::{Markup, Tone, badge, link, prose, text};
use crate::ui::panels::{Card, paragraph};
use crate::ui::table::Table;

/// Returns `None` while no active controller reports a plan.
pub fn card(view: &ClusterView<'_>, request: &PageRequest) -> Option<Markup> {
    let balancer = view.state.status.current()?.reports.balancer()?;
    let unmet_goals = balancer
        .unmet_goals
        .iter()
        .map(|unmet| visible_line(view, unmet.clone()));
    let sentences = balancer.waits.iter().cloned().chain(unmet_goals);
    let mut body: Vec<Markup> = sentences
        .map(|line| paragraph(prose(&format::sentence(&line))))
        .collect();
    let moves: Vec<_> = balancer
        .moves()
        .filter(|(_, listed)| view.access.sees_topic(&listed.topic))
        .collect();
    if !moves.is_empty() {
        let table = Table::new(
            &["state", "partition", "move", "to copy", "reason"],
            Markup::default(),
        );
        body.push(
            table
                .numeric([3])
                .page(request.position("balancer"), &moves, |(state, listed)| {
                    row(state, listed)
                }),
        );
    }
    Some(
        Card::new("balancer", "Balancer")
            .note(&balancer.summary())
            .around(body),
    )
}

fn visible_line(view: &ClusterView<'_>, mut unmet: UnmetGoalView) -> String {
    if unmet.topic().is_some_and(|topic| !view.access.sees_topic(topic)) {
        unmet.partition = None;
    }
    unmet.describe()
}

fn row(state: &str, listed: &MoveView) -> Vec<Markup> {
    let tone = if state == "running" {
        Tone::Good
    } else {
        Tone::Neutral
    };
    vec![
        badge(tone, state),
        link(listed.name(), Href::topic(&listed.topic)),
        text(listed.change()),
        text(format_bytes(listed.bytes_left)),
        text(&listed.reason),
    ]
}
