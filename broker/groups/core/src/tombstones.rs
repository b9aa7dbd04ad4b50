//! Tombstones for offsets and groups. Any number may be needed at once, so they are split to fit the log's batch size
//! limit.
//!
//! This module must not decide what to delete.

use std::collections::BTreeMap;

use super::context::{AfterWrite, GroupContext};
use super::record::{OffsetValue, Record};
use super::types::{GroupId, OffsetKey};

/// The newest value of each key that is in flight or waits for its transaction marker.
pub(super) type PendingOffsets = BTreeMap<OffsetKey, Option<OffsetValue>>;

pub(super) fn pending(ctx: &GroupContext<'_>) -> PendingOffsets {
    let records = ctx.writes.queue.iter().flat_map(|write| &write.records);
    let offsets = records.filter_map(|record| match record {
        Record::Offset {
            group,
            topic,
            partition,
            value,
        } => Some(((group.clone(), topic.clone(), *partition), value.clone())),
        Record::Group { .. } | Record::Consumer { .. } | Record::Share { .. } | Record::Streams { .. } => {
            None
        }
    });
    let pending_offsets = ctx
        .txn_offsets
        .latest()
        .map(|(key, value)| (key.clone(), value.cloned()));
    pending_offsets.chain(offsets).collect()
}

pub(super) fn for_offset((group, topic, partition): OffsetKey) -> Record {
    Record::Offset {
        group,
        topic,
        partition,
        value: None,
    }
}

pub(super) fn for_group(group: GroupId) -> Record {
    Record::Group { group, value: None }
}

/// Appends tombstones in order, in as many writes as needed.
pub(super) fn append(ctx: &mut GroupContext<'_>, tombstones: Vec<Record>) {
    let parts = ctx.batch_limit.split_tombstones(tombstones, name_bytes);
    let count = parts.len();
    let last = ctx.writes.id_after(parts.len());
    for (number, part) in (1..).zip(parts) {
        let after_write = if number < count {
            AfterWrite::ContinuesUntil(last)
        } else {
            AfterWrite::Nothing
        };
        ctx.append(part, after_write);
    }
}

fn name_bytes(tombstone: &Record) -> usize {
    let topic = match tombstone {
        Record::Offset { topic, .. } => topic.as_str().len(),
        Record::Group { .. } | Record::Consumer { .. } | Record::Share { .. } | Record::Streams { .. } => 0,
    };
    tombstone.group().as_str().len() + topic
}
