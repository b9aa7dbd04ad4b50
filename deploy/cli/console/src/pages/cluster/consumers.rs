//! The stuck groups and the blocking transactions on the overview.

use cli_admin::status::transactions::BlockingTransaction;
use cli_io::terminal::table::pluralize;
use metadata::security::{Operation, ResourceType};

use crate::monitor::progress::STUCK_AFTER_MS;
use crate::pages::findings::to_diagnosis;
use crate::pages::group_state::{explain, is_stuck};
use crate::pages::lag::visible_partitions;
use crate::pages::transactions;
use crate::request::ClusterView;
use crate::ui::href::Href;
use crate::ui::markup::{Markup, Tone, link, prose, text};
use crate::ui::panels::{Diagnosis, Fact, paragraph};

const LISTED_MAX: usize = 5;

/// Explains the first stuck groups.
pub fn stuck_groups(view: &ClusterView<'_>) -> Vec<Markup> {
    let groups = view.state.groups.iter().flat_map(|groups| &groups.by_name);
    let mut stuck = groups.filter(|(name, group)| is_stuck(view, group) && view.access.sees_group(name));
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

/// Lists the transactions that have been open for long. They also block consumers that have no group.
pub fn blocking_transactions(view: &ClusterView<'_>) -> Option<Markup> {
    let is_shown = |transaction: &&BlockingTransaction| {
        transaction
            .since_ms
            .is_none_or(|since_ms| view.now_ms - since_ms >= STUCK_AFTER_MS)
            && view
                .access
                .allows(Operation::Read, ResourceType::Topic, &transaction.hold.at.topic)
    };
    let shown = view
        .state
        .open_transactions()
        .iter()
        .filter(is_shown)
        .take(LISTED_MAX);
    let causes: Vec<_> = shown
        .map(|transaction| Fact {
            text: prose(&transactions::blocking_sentence(transaction, view.now_ms)),
            since: None,
        })
        .collect();
    if causes.is_empty() {
        return None;
    }
    let title = [
        link("open transactions", Href::new("/transactions")),
        text("hold back records"),
    ];
    Some(Markup::of(&Diagnosis {
        tone: Tone::Warning,
        state: Fact {
            text: Markup::from_iter(title),
            since: None,
        },
        causes,
        next_step: Some(prose(transactions::NEXT_STEP)),
    }))
}
