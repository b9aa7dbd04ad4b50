//! Decides which committed offsets of the source are committed or deleted here.
//!
//! The coordinator rejects these changes for a group that has members. A group that has moved here is sometimes empty, or
//! assigns its partitions itself, so a client's offset that is ahead of the source's is kept too.

use ids::Offset;

/// The protocol types of the groups that commit offsets. A group without members has the empty one.
pub const GROUP_PROTOCOLS: [&str; 3] = ["", "consumer", "streams"];

/// The offset that a group has committed in one partition.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct GroupOffset {
    pub offset: Offset,
    pub metadata: String,
}

/// A committed offset in this cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LocalOffset {
    pub committed: GroupOffset,
    /// The mirror has committed it, so it follows a reset or a deletion at the source.
    pub is_mirrored: bool,
}

/// The action for one offset.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OffsetAction {
    /// Commit this offset as the mirror's, without a leader epoch. The source's epochs mean nothing here.
    Commit(GroupOffset),
    Unchanged,
    /// A local consumer has read further than the source's.
    KeepLocal,
}

impl OffsetAction {
    /// Decides one offset that the source has. `mirrored_end` is the local high watermark.
    #[must_use]
    pub fn decide(source: &GroupOffset, mirrored_end: Offset, local: Option<&LocalOffset>) -> Self {
        let target = GroupOffset {
            offset: source.offset.min(mirrored_end),
            metadata: source.metadata.clone(),
        };
        let Some(local) = local else {
            return Self::Commit(target);
        };
        let is_ahead = target.offset < local.committed.offset;
        if is_ahead && !local.is_mirrored {
            return Self::KeepLocal;
        }
        // The high watermark is lower for a while after a failover, and while a partition is copied again.
        let awaits_records = is_ahead && local.committed.offset <= source.offset;
        if local.is_mirrored && (awaits_records || local.committed == target) {
            return Self::Unchanged;
        }
        Self::Commit(target)
    }
}
