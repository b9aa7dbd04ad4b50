//! Records that take offsets and groups away. There may be any number of them at once, and a log takes no batch of any size.
//!
//! Must not: decide what goes.

use std::collections::BTreeMap;

use super::names::{GroupId, TopicName};
use super::record::{OffsetValue, Record};
use super::work::{Then, Work};

/// Tombstones that are written together take no more than this, unless one alone does. Far below the usual
/// `max.message.bytes`, which an operator may have lowered: what is too large once is too large at every try.
pub const TOMBSTONES_BYTES_MAX: usize = 16_000;

/// What a tombstone takes in a batch beside its names, at most.
const FRAME_BYTES: usize = 32;

/// What an offset is written under.
pub(super) type Key = (GroupId, TopicName, i32);

/// The newest of what is being written for each key.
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
    offsets.collect()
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
    let (mut part, mut size) = (Vec::new(), 0);
    for tombstone in tombstones {
        let more = size_of(&tombstone);
        if !part.is_empty() && TOMBSTONES_BYTES_MAX < size + more {
            work.append(std::mem::take(&mut part), Then::More);
            size = 0;
        }
        part.push(tombstone);
        size += more;
    }
    if !part.is_empty() {
        work.append(part, Then::Rest);
    }
}

fn size_of(tombstone: &Record) -> usize {
    let topic = match tombstone {
        Record::Offset { topic, .. } => topic.as_str().len(),
        Record::Group { .. } => 0,
    };
    FRAME_BYTES + tombstone.group().as_str().len() + topic
}
