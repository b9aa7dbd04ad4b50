//! Records that take offsets and groups away. There may be any number of them at once, and a log takes no batch of any size.
//!
//! Must not: decide what goes.

use std::collections::BTreeMap;

use super::names::{GroupId, Key};
use super::record::{OffsetValue, Record};
use super::work::{Then, Work};
use crate::shard;

/// The newest of what is being written for each key, or waits for its marker.
pub(super) type Pending = BTreeMap<Key, Option<OffsetValue>>;

pub(super) fn pending(work: &Work<'_>) -> Pending {
    let records = work.writes.queue.iter().flat_map(|write| &write.records);
    let offsets = records.filter_map(|record| match record {
        Record::Offset {
            group,
            topic,
            partition,
            value,
        } => Some(((group.clone(), topic.clone(), *partition), value.clone())),
        Record::Group { .. } => None,
    });
    let staged = work
        .staged
        .newest()
        .map(|(key, value)| (key.clone(), value.cloned()));
    staged.chain(offsets).collect()
}

pub(super) fn of_offset((group, topic, partition): Key) -> Record {
    Record::Offset {
        group,
        topic,
        partition,
        value: None,
    }
}

pub(super) fn of_group(group: GroupId) -> Record {
    Record::Group { group, value: None }
}

/// Appends them in their order, in as many writes as it takes.
pub(super) fn append(work: &mut Work<'_>, tombstones: Vec<Record>) {
    let mut parts = shard::in_parts(tombstones, name_bytes).into_iter().peekable();
    while let Some(part) = parts.next() {
        work.append(part, parts.peek().map_or(Then::Rest, |_| Then::More));
    }
}

fn name_bytes(tombstone: &Record) -> usize {
    let topic = match tombstone {
        Record::Offset { topic, .. } => topic.as_str().len(),
        Record::Group { .. } => 0,
    };
    tombstone.group().as_str().len() + topic
}
