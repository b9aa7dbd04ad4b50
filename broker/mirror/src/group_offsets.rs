//! Decides which committed offsets of the source are committed here.
//!
//! The coordinator rejects these commits for a group that has members. A group that has moved here is sometimes empty, or
//! assigns its partitions itself, so an offset that is ahead of the source's is kept too.

use std::collections::BTreeMap;

use ids::{Offset, PartitionId};

/// The protocol types of the groups that commit offsets. A group without members has the empty one.
pub const GROUP_PROTOCOLS: [&str; 3] = ["", "consumer", "streams"];

/// The action for one offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OffsetAction {
    /// Commit this offset, without a leader epoch. The source's epochs mean nothing here.
    Commit(Offset),
    /// The local offset is the right one already. Its metadata string may still differ.
    Unchanged,
    /// A local consumer has read further than the source's.
    KeepLocal,
}

/// Remembers which local offsets came from the source, so that those can follow a reset to an earlier offset.
#[derive(Debug, Default)]
pub struct OffsetSync {
    copied: BTreeMap<String, BTreeMap<PartitionId, Offset>>,
}

impl OffsetSync {
    /// Decides one offset. `mirrored_end` is the local high watermark, and `local` the group's offset here.
    pub fn decide(
        &mut self,
        (group, partition): (&str, PartitionId),
        source: Offset,
        mirrored_end: Offset,
        local: Option<Offset>,
    ) -> OffsetAction {
        let target = source.min(mirrored_end);
        let copied = self.copied.get(group).and_then(|it| it.get(&partition));
        match local {
            Some(local) if local == target => {
                self.on_committed((group, partition), local);
                OffsetAction::Unchanged
            }
            Some(local) if target < local && (copied != Some(&local) || local <= source) => {
                OffsetAction::KeepLocal
            }
            _ => OffsetAction::Commit(target),
        }
    }

    /// Records that an offset of the source was committed here.
    pub fn on_committed(&mut self, (group, partition): (&str, PartitionId), offset: Offset) {
        self.copied
            .entry(group.to_owned())
            .or_default()
            .insert(partition, offset);
    }

    /// Forgets the other groups.
    pub fn retain_groups(&mut self, is_kept: impl Fn(&str) -> bool) {
        self.copied.retain(|group, _| is_kept(group));
    }
}
