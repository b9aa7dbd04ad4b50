//! A plan as a person or a script reads it. Its JSON is also a file for `kafka-reassign-partitions`.

use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::{Value, json};

use super::mover::to_copy;
use super::picture::Picture;
use super::plan::Targets;
use crate::terminal::table::{counted, numbers, sized, table};

/// Moves that are listed for a person.
const LISTED_MAX: usize = 20;

#[derive(Clone, Copy, Default, Serialize)]
struct Share {
    replicas: usize,
    leaders: usize,
    bytes: u64,
}

/// What each broker holds before and after.
fn shares(picture: &Picture, targets: &Targets) -> BTreeMap<i32, [Share; 2]> {
    let mut shares: BTreeMap<i32, [Share; 2]> = picture
        .brokers
        .keys()
        .map(|id| (*id, Default::default()))
        .collect();
    for (name, placed) in &picture.partitions {
        let after = targets.get(name).unwrap_or(&placed.target);
        for (when, (replicas, leader)) in [(&placed.target, placed.leader), (after, after.first().copied())]
            .into_iter()
            .enumerate()
        {
            for id in replicas {
                let share = &mut shares.entry(*id).or_default()[when];
                share.replicas += 1;
                share.leaders += usize::from(leader == Some(*id));
                share.bytes += placed.size();
            }
        }
    }
    shares
}

/// For a person.
pub fn lines(picture: &Picture, targets: &Targets) -> Vec<String> {
    let rows = shares(picture, targets).into_iter().map(|(id, [before, after])| {
        vec![
            id.to_string(),
            format!("{} -> {}", before.replicas, after.replicas),
            format!("{} -> {}", before.leaders, after.leaders),
            format!("{} -> {}", sized(before.bytes), sized(after.bytes)),
        ]
    });
    let mut lines = table(
        &["BROKER", "REPLICAS", "LEADERS", "SIZE"],
        &rows.collect::<Vec<_>>(),
    );
    lines.push(String::new());
    for (name @ (topic, index), target) in targets.iter().take(LISTED_MAX) {
        lines.push(format!(
            "{topic}-{index}: {} -> {}",
            numbers(&picture.partitions[name].target),
            numbers(target)
        ));
    }
    if LISTED_MAX < targets.len() {
        lines.push(format!(
            "and {} more, which --json lists",
            targets.len() - LISTED_MAX
        ));
    }
    lines.push(format!(
        "{} to move, {} to copy.",
        counted(targets.len(), "partition"),
        sized(to_copy(picture, targets))
    ));
    lines
}

/// For a script.
pub fn json(picture: &Picture, targets: &Targets, executed: bool) -> Value {
    let brokers = shares(picture, targets).into_iter();
    let brokers = brokers.map(|(id, [before, after])| json!({ "id": id, "before": before, "after": after }));
    let partitions = targets.iter().map(|(name @ (topic, index), target)| {
        json!({ "topic": topic, "partition": index, "from": picture.partitions[name].target, "replicas": target })
    });
    json!({
        "version": 1,
        "partitions": partitions.collect::<Value>(),
        "bytes": to_copy(picture, targets),
        "brokers": brokers.collect::<Value>(),
        "executed": executed,
    })
}
