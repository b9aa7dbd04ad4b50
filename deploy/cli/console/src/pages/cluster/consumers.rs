//! The stuck groups on the overview. Only the console has the samples of their offsets that show it.

use cli_io::terminal::table::pluralize;

use crate::pages::findings::to_diagnosis;
use crate::pages::group_state::{explain, is_stuck};
use crate::pages::lag::{reported_problem, visible_partitions};
use crate::request::ClusterView;
use crate::ui::href::Href;
use crate::ui::markup::{Markup, link, text};
use crate::ui::panels::{Fact, paragraph};

const LISTED_MAX: usize = 5;

/// Explains the first stuck groups that have no finding.
pub fn stuck_groups(view: &ClusterView<'_>) -> Vec<Markup> {
    let groups = view.state.groups.iter().flat_map(|groups| &groups.by_name);
    let mut stuck = groups.filter(|(name, group)| {
        is_stuck(view, group) && view.access.sees_group(name) && reported_problem(view, name).is_none()
    });
    let mut blocks = Vec::new();
    for (name, group) in stuck.by_ref().take(LISTED_MAX) {
        let explanation = explain(view, group, &Vec::from_iter(visible_partitions(view, group)));
        let mut diagnosis = to_diagnosis(&explanation, &view.access);
        let title = Fact {
            text: Markup::from_iter([text("group"), link(name, Href::group(name)), text("is stuck")]),
            since: None,
        };
        diagnosis.causes.truncate(LISTED_MAX);
        diagnosis
            .causes
            .push(std::mem::replace(&mut diagnosis.state, title));
        blocks.push(Markup::of(&diagnosis));
    }
    if let more @ 1.. = stuck.count() {
        blocks.push(paragraph(link(
            pluralize(more, "more stuck group"),
            Href::new("/groups"),
        )));
    }
    blocks
}
