//! Adds a group's progress, its latest events and its findings to an explanation. Does no I/O.

use cli_client::group_activity::{GroupActivity, GroupEvent};
use cli_io::terminal::shell_operand;
use cli_io::terminal::table::pluralize;
use findings::Fact;
use findings::explain::Explanation;

/// Older events say nothing about the group's state.
const RECENT_MS: i64 = 10 * 60_000;
/// The start of a group's first consumers causes this many rebalances.
const USUAL_REBALANCES_MAX: usize = 2;

/// Adds what is unusual about the group.
pub fn add(explanation: &mut Explanation, name: &str, activity: GroupActivity, now_ms: i64) {
    for topic in activity
        .topics
        .iter()
        .filter(|topic| !["keeping-up", "stopped", "unknown"].contains(&topic.trend.as_str()))
    {
        explanation
            .facts
            .push(Fact::new(format!("in {}: {}", topic.topic, topic.sentence())));
    }
    let is_recent = |event: &&GroupEvent| now_ms.saturating_sub(event.time_ms) <= RECENT_MS;
    let recent = Vec::from_iter(activity.events.iter().filter(is_recent));
    let rebalances = recent.iter().filter(|event| event.kind == "rebalanced").count();
    let failure = recent.iter().rfind(|event| event.is_failure());
    if rebalances > USUAL_REBALANCES_MAX || failure.is_some() {
        let mut text = format!(
            "it has had {} in the last 10 min",
            pluralize(rebalances, "rebalance")
        );
        if let Some(event) = failure.or_else(|| recent.iter().rfind(|event| event.host.is_some())) {
            let who = event.who().unwrap_or_default().replace('`', "'");
            let details = event.details().replace('`', "'");
            text += format!("; at {}, {who}: {} {details}", event.time, event.kind).trim_end();
        }
        text += &format!("; `millrace group history {}` lists them", shell_operand(name));
        explanation.facts.push(Fact::new(text));
    }
    if !activity.findings.is_empty() {
        // Their steps replace general advice, such as to start a consumer.
        explanation.hint = None;
        // The brokers' reports have them too, for those who may describe the cluster.
        explanation
            .findings
            .retain(|finding| !finding.code.is_about_group());
        explanation.findings.extend(activity.findings);
    }
}
