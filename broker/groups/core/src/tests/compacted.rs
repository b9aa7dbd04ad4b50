//! Tests that replay gives the same state before and after any amount of compaction.

use std::fmt::Debug;

use proptest::collection::vec;
use proptest::prelude::*;

use crate::classic::ClassicGroup;
use crate::testing::fixture::settings;
use crate::{Generation, GroupValue, MemberValue, OffsetValue, Record, Shard};

/// Key 0 is the group record, and other keys are partitions. Value 0 is a tombstone.
type LogEntry = (i32, i32);

fn record((key, value): LogEntry) -> Record {
    let value = Some(value).filter(|value| *value != 0);
    let group = |value: i32| GroupValue {
        generation: Generation(value),
        state_timestamp_ms: Some(value.into()),
        members: (0..value % 2).map(|_| MemberValue::default()).collect(),
        ..GroupValue::default()
    };
    let offset = |value: i32| OffsetValue {
        offset: value.into(),
        ..OffsetValue::default()
    };
    match key {
        0 => Record::Group {
            group: "g".into(),
            value: value.map(group),
        },
        partition => Record::Offset {
            group: "g".into(),
            topic: "t".into(),
            partition,
            value: value.map(offset),
        },
    }
}

/// Returns the loaded group, unless it has neither a group record nor an offset. The next expiry check removes such a
/// group anyway.
fn loaded(log: &[LogEntry]) -> Option<(ClassicGroup, impl PartialEq + Debug + use<>)> {
    let mut shard = Shard::new(settings());
    log.iter().for_each(|written| shard.replay(record(*written)));
    let mut group = shard.groups.remove("g")?;
    let classic = group.classic()?.clone();
    (classic.generation != Generation(0) || !group.offsets.is_empty())
        .then_some((classic, (group.offsets, group.is_persisted)))
}

proptest! {
    #[test]
    fn compaction_changes_no_group(log in vec((0..3, 0..4), 0..12), clean in 0..12_usize) {
        let (head, tail) = log.split_at(clean.min(log.len()));
        let is_last = |at: &usize| head[at + 1..].iter().all(|later| later.0 != head[*at].0);
        let mut kept: Vec<LogEntry> = (0..head.len()).filter(is_last).map(|at| head[at]).collect();
        prop_assert_eq!(loaded(&[&kept, tail].concat()), loaded(&log));

        kept.retain(|(_, value)| *value != 0);
        prop_assert_eq!(loaded(&[&kept, tail].concat()), loaded(&log), "without its tombstones");
    }
}
