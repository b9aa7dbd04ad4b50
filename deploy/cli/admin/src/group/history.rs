//! `millrace group history`: the recent joins, leaves and rebalances of a group, with their reasons.

use cli_client::group_activity::{self, GroupEvent};
use cli_client::{Cluster, advice, groups};
use cli_io::error::CliError;
use cli_io::terminal::table::{or_dash, table};
use cli_io::terminal::{Style, print_result};
use findings::{Finding, finding_lines};
use serde::Serialize;

#[derive(Serialize)]
struct HistoryView<'a> {
    group: &'a str,
    events: Vec<GroupEvent>,
    findings: Vec<Finding>,
}

/// Prints the events, oldest first, and then the group's findings.
///
/// # Errors
/// Fails if the group does not exist, or its coordinator keeps no history.
pub async fn run(cluster: &mut Cluster, group: &str, style: Style) -> Result<(), CliError> {
    let Some(mut activity) = group_activity::describe(cluster, group).await? else {
        return Err(CliError::Failed(format!(
            "the coordinator of {group} runs Apache Kafka or an earlier release, which keeps no history; see its log"
        )));
    };
    // A group that has rejected every client has a history, and does not exist.
    if activity.events.is_empty() && groups::describe(cluster, group).await?.0.state() == groups::DEAD {
        return Err(CliError::Failed(format!(
            "{group}: there is no such group; run `millrace group list` to list the groups"
        )));
    }
    advice::complete_steps(&mut activity.findings);
    let view = HistoryView {
        group,
        events: activity.events,
        findings: activity.findings,
    };
    let mut lines = event_lines(&view.events);
    lines.extend(finding_lines(&view.findings));
    print_result(style, &view, lines);
    Ok(())
}

fn event_lines(events: &[GroupEvent]) -> Vec<String> {
    if events.is_empty() {
        return vec![
            "the coordinator remembers no join, leave or rebalance; brokers also log them".to_owned(),
        ];
    }
    let row = |event: &GroupEvent| {
        vec![
            event.time.clone(),
            event.kind.clone(),
            or_dash(event.who()),
            event.details(),
        ]
    };
    table(
        &["time", "event", "client", "reason"],
        &Vec::from_iter(events.iter().map(row)),
    )
}
