//! The list of groups of all types.

use std::cmp::Reverse;

use cli_io::terminal::table::pluralize;

use super::group_state::is_stuck;
use super::lag::{GroupLag, group_row, group_table, visible_groups, visible_lag};
use crate::request::PageRequest;
use crate::ui::form::{Control, Field, filter_form};
use crate::ui::markup::{Tone, text};
use crate::ui::page::{Page, PageError};
use crate::ui::panels::{Card, loading, notice};

/// Shows the groups whose names contain the parameter `search`.
pub fn show(request: &PageRequest) -> Result<Page, PageError> {
    let view = request.view()?;
    let params = &request.params;
    let search = params.get("search").trim().to_lowercase();
    let sort = params.get("sort");
    let fields = vec![
        params
            .field("search", "Name contains")
            .control(Control::Input("search")),
        Field::hidden("sort", sort),
    ];
    let page = Page::live("/groups", "Groups").with([filter_form("/groups", fields, "Search")]);
    let Some(history) = &view.state.groups else {
        return Ok(page.with([loading("Reading the groups…")]));
    };
    let matching = visible_groups(&view).filter(|(name, _)| name.to_lowercase().contains(&search));
    let mut groups: Vec<_> = matching
        .map(|(name, group)| GroupLag {
            name,
            group,
            lag: visible_lag(&view, group),
        })
        .collect();
    groups.sort_by_key(|group| {
        Reverse(match sort {
            "members" => Some(group.group.members.len() as i64),
            "lag" => group.lag.records,
            "time" => group.lag.behind.map(|behind| behind.millis),
            _ => Some(is_stuck(&view, group.group).into()),
        })
    });
    let empty = text(if search.is_empty() {
        "There are no groups yet, or none that you may describe."
    } else {
        "No group matches the search."
    });
    let table = group_table(empty).sortable(
        &request.here(),
        sort,
        &[(0, ""), (3, "members"), (4, "lag"), (5, "time")],
    );
    Ok(page
        .with(
            history
                .failures
                .first()
                .map(|reason| notice(Tone::Warning, &format!("The list may be incomplete: {reason}"))),
        )
        .with([
            Card::new("groups", pluralize(groups.len(), "group")).around([table.page(
                request.position("page"),
                &groups,
                |group| group_row(&view, group),
            )]),
        ]))
}
