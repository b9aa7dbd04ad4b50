//! Identifier types of the group coordinator.

pub use crate::shard::TopicName;
use crate::shard::name;
pub(super) use crate::shard::{Now, ReplyId, WriteId};

name!(
    /// A group ID. The empty ID is valid for clients that only commit offsets (G-43).
    GroupId
);
name!(
    /// A member ID, assigned by the coordinator. A client that has none yet sends the empty ID.
    MemberId
);
name!(
    /// The `group.instance.id` of a static member, which survives its restarts.
    InstanceId
);

/// The key of an offset record.
pub(super) type OffsetKey = (GroupId, TopicName, i32);

/// A group's generation, which increases with each completed rebalance.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Generation(pub i32);

impl Generation {
    /// Returns the next generation.
    #[must_use]
    pub fn next(self) -> Self {
        // Wraps to 1 after `i32::MAX` rebalances.
        Self(self.0.checked_add(1).unwrap_or(1))
    }
}
