//! Names the groups that have not read the records which a deletion removes.

use std::collections::BTreeMap;
use std::ops::Range;

use cli_client::all_groups::{self, GroupSnapshot};
use cli_client::connection_config::ConnectionConfig;
use cli_client::end_offsets::TopicPartition;
use cli_client::fan_out::{BrokerFanOut, DETAILS_TIMEOUT};
use cli_io::terminal::list::first_lines;
use cli_io::terminal::table::pluralize;

use crate::report::Losses;

const LISTED_MAX: usize = 20;

/// The offsets that each partition loses.
pub type DeletedRanges = BTreeMap<TopicPartition, Range<i64>>;

/// Warns of the groups that the principal may describe, and that have an offset before the end of a range. Returns what
/// they lose.
pub async fn warn_of_groups(
    conn_config: &ConnectionConfig,
    deleted: &DeletedRanges,
    warn: &mut dyn FnMut(&str),
) -> Losses {
    let mut losses = Losses::new();
    if deleted.values().all(Range::is_empty) {
        return losses;
    }
    let (groups, failures) = match BrokerFanOut::connect(conn_config, DETAILS_TIMEOUT).await {
        Ok(mut brokers) => all_groups::describe(&mut brokers).await,
        Err(error) => (Vec::new(), vec![error.to_string()]),
    };
    let mut affected = Vec::new();
    for group in &groups {
        let unread = unread_records(group, deleted);
        if unread > 0 {
            losses.insert(
                format!("the unread records of {}", group.description.name()),
                unread.unsigned_abs(),
            );
            affected.push(format!(
                "{} ({})",
                group.description.name(),
                pluralize(unread, "record")
            ));
        }
    }
    affected.sort();
    let affected = first_lines(affected, LISTED_MAX, "");
    if !affected.is_empty() {
        warn(&format!(
            "warning: these groups would lose unread records: {}",
            affected.join(", ")
        ));
    }
    if let Some(reason) = failures.first() {
        warn(&format!(
            "warning: it is unknown whether other groups would lose unread records: {reason}"
        ));
    }
    losses
}

/// A group that reads a topic has read nothing of a partition in which it has no offset.
fn unread_records(group: &GroupSnapshot, deleted: &DeletedRanges) -> i64 {
    let mut positions: BTreeMap<&str, BTreeMap<i32, i64>> = BTreeMap::new();
    for committed in &group.offsets {
        positions
            .entry(&committed.topic)
            .or_default()
            .insert(committed.partition, committed.offset);
    }
    for shared in &group.share_partitions {
        positions
            .entry(&shared.topic)
            .or_default()
            .insert(shared.partition, shared.start_offset.unwrap_or(0));
    }
    let mut unread = 0_i64;
    for (topic, offsets) in positions {
        for (name, range) in
            deleted.range(TopicPartition::new(topic, 0)..=TopicPartition::new(topic, i32::MAX))
        {
            let position = offsets.get(&name.partition).copied().unwrap_or(0);
            unread = unread.saturating_add(range.end.saturating_sub(position.max(range.start)).max(0));
        }
    }
    unread
}
