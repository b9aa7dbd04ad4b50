//! Names and numbers that groups are made of.

pub use crate::shard::TopicName;
use crate::shard::name;
pub(super) use crate::shard::{Now, ReplyId, WriteId};

name!(
    /// A group's name. The empty one is a group like any other for those who only commit (G-43).
    GroupId
);
name!(
    /// A member's name, given by the coordinator. A client that has none yet sends the empty one.
    MemberId
);
name!(
    /// A static member's own name, which survives its restarts.
    InstanceId
);

/// What an offset is written under.
pub(super) type OffsetKey = (GroupId, TopicName, i32);

/// How often a group has agreed on its members and who leads them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Generation(pub i32);

impl Generation {
    /// The one after it.
    #[must_use]
    pub fn next(self) -> Self {
        // After two billion rebalances it begins again.
        Self(self.0.checked_add(1).unwrap_or(1))
    }
}
