//! Identifier types of the group coordinator.

use std::collections::BTreeSet;
use std::time::Duration;

pub use coordinator_shard::TopicName;
use coordinator_shard::name;
pub(super) use coordinator_shard::{Now, ReplyId, WriteId};
use ids::PartitionId;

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

/// The epoch of a consumer group or of its member. It becomes the generation when the group changes its type.
pub type Epoch = Generation;

/// A set of partitions, such as an assignment.
pub type Partitions = BTreeSet<PartitionId>;

impl Generation {
    /// The member epoch with which a member joins (G-29).
    pub const JOIN: Self = Self(0);
    /// The member epoch with which a member leaves.
    pub const LEAVE: Self = Self(-1);
    /// The member epoch with which a static member leaves and keeps its partitions.
    pub const STATIC_LEAVE: Self = Self(-2);

    /// Returns the next generation.
    #[must_use]
    pub fn next(self) -> Self {
        // Wraps to 1 after `i32::MAX` rebalances.
        Self(self.0.checked_add(1).unwrap_or(1))
    }
}

/// Converts a client's timeout. Negative values become zero.
pub(super) fn millis(ms: i32) -> Duration {
    Duration::from_millis(u64::try_from(ms).unwrap_or(0))
}
