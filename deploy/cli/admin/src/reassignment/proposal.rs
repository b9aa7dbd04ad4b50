//! Formats a reassignment plan as text or JSON. The JSON is also valid input for `kafka-reassign-partitions`.

use std::collections::BTreeMap;

use cli_io::terminal::list::first_lines;
use cli_io::terminal::table::{format_bytes, format_ids, pluralize, table};
use serde::Serialize;
use serde_json::{Value, json};

use super::cluster_state::ClusterState;
use super::executor::bytes_to_copy;
use super::plan::{PlanScope, TargetAssignments};

/// The maximum number of moves in the text output.
const LISTED_MAX: usize = 20;

#[derive(Clone, Copy, Default, Serialize)]
struct BrokerSummary {
    replicas: usize,
    leaders: usize,
    bytes: u64,
}

/// Returns each broker's load before and after the plan.
fn summaries(
    state: &ClusterState,
    targets: &TargetAssignments,
    scope: PlanScope,
) -> BTreeMap<i32, [BrokerSummary; 2]> {
    let mut by_broker: BTreeMap<i32, [BrokerSummary; 2]> =
        state.brokers.keys().map(|id| (*id, Default::default())).collect();
    for (name, placement) in &state.partitions {
        let after = targets.get(name).unwrap_or(&placement.target);
        let leader_after = if scope == PlanScope::Cluster || targets.contains_key(name) {
            after.first().copied()
        } else {
            placement.leader
        };
        for (when, (replicas, leader)) in [(&placement.target, placement.leader), (after, leader_after)]
            .into_iter()
            .enumerate()
        {
            for id in replicas {
                let summary = &mut by_broker.entry(*id).or_default()[when];
                summary.replicas += 1;
                summary.leaders += usize::from(leader == Some(*id));
                summary.bytes += placement.size();
            }
        }
    }
    by_broker
}

/// Formats the plan as text lines.
pub fn lines(state: &ClusterState, targets: &TargetAssignments, scope: PlanScope) -> Vec<String> {
    let rows = summaries(state, targets, scope)
        .into_iter()
        .map(|(id, [before, after])| {
            vec![
                id.to_string(),
                format!("{} -> {}", before.replicas, after.replicas),
                format!("{} -> {}", before.leaders, after.leaders),
                format!("{} -> {}", format_bytes(before.bytes), format_bytes(after.bytes)),
            ]
        });
    let mut lines = table(
        &["BROKER", "REPLICAS", "LEADERS", "SIZE"],
        &rows.collect::<Vec<_>>(),
    );
    lines.push(String::new());
    let moves = targets.iter().map(|(name @ (topic, index), target)| {
        let original = state.partitions[name].original_replicas();
        format!(
            "{topic}-{index}: {} -> {}",
            format_ids(&original),
            format_ids(target)
        )
    });
    lines.extend(first_lines(moves, LISTED_MAX, "; --json lists all"));
    lines.push(format!(
        "{} to move, {} to copy.",
        pluralize(targets.len(), "partition"),
        format_bytes(bytes_to_copy(state, targets))
    ));
    lines
}

/// Formats the plan as JSON.
pub fn json(state: &ClusterState, targets: &TargetAssignments, scope: PlanScope, executed: bool) -> Value {
    let brokers = summaries(state, targets, scope).into_iter();
    let brokers = brokers.map(|(id, [before, after])| json!({ "id": id, "before": before, "after": after }));
    let partitions = targets.iter().map(|(name @ (topic, index), target)| {
        json!({ "topic": topic, "partition": index, "from": state.partitions[name].original_replicas(), "replicas": target })
    });
    json!({
        "version": 1,
        "partitions": partitions.collect::<Value>(),
        "bytes": bytes_to_copy(state, targets),
        "brokers": brokers.collect::<Value>(),
        "executed": executed,
    })
}
