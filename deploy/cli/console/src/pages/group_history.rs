//! The recent joins, leaves and rebalances of a group, as `millrace group history` lists them.

use std::time::Duration;

use axum::http::StatusCode;
use cli_client::Cluster;
use cli_client::group_activity::{self, GroupEvent};

use super::findings::list;
use super::group::group_page;
use crate::request::{PageRequest, within};
use crate::ui::format;
use crate::ui::markup::{Markup, Tone, badge, narrow_caption, text};
use crate::ui::page::{Page, PageError};
use crate::ui::panels::Card;
use crate::ui::table::Table;

const QUERY_TIMEOUT: Duration = Duration::from_secs(15);

/// Shows the events of the group of the parameter `name`, newest first.
pub async fn show(request: &PageRequest) -> Result<Page, PageError> {
    let name = request.params.get("name");
    if !request.view()?.access.sees_group(name) {
        let message = "This group does not exist, or you may not describe it.";
        return Err(PageError::new(StatusCode::NOT_FOUND, message));
    }
    let query =
        async { group_activity::describe(&mut Cluster::connect(&request.conn_config()).await?, name).await };
    let page = group_page(name, "Joins and rebalances");
    let Some(mut activity) = within(QUERY_TIMEOUT, query).await? else {
        let message =
            "The group's coordinator runs Apache Kafka or an earlier release, which keeps no history.";
        return Ok(page.with([Card::new("events", "Events").around([Table::empty(message)])]));
    };
    cli_client::advice::complete_steps(&mut activity.findings);
    let findings = list(&request.view()?, activity.findings);
    let empty = text("The coordinator remembers no join, leave or rebalance. Brokers also log them.");
    let table = Table::new(&["time", "event", "client", "reason"], empty).wide_only([0, 2]);
    let events = table.rows(activity.events.iter().rev().map(row));
    Ok(page
        .with((!findings.is_empty()).then(|| Card::new("problems", "Problems").around(findings)))
        .with([Card::new("events", "Events")
            .note("newest first, when this page was loaded")
            .around([events])]))
}

fn row(event: &GroupEvent) -> Vec<Markup> {
    let tone = if event.is_failure() {
        Tone::Bad
    } else {
        Tone::Neutral
    };
    let who = event.who().unwrap_or_default();
    let time = format::time(event.time_ms);
    vec![
        text(&time),
        badge(tone, &event.kind.replace('-', " ")),
        text(&who),
        Markup::from_iter([text(event.details()), narrow_caption(&format!("{time} {who}"))]),
    ]
}
