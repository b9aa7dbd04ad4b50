//! The typed records of `__share_group_state`. The shell encodes them in Kafka's formats.

use groups_core::GroupId;
use ids::{LeaderEpoch, PartitionId};

use super::progress::Progress;

/// A partition as one share group sees it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SharePartitionKey {
    pub group: GroupId,
    pub partition: PartitionId,
}

impl SharePartitionKey {
    /// Returns the text whose hash selects the share coordinator.
    #[must_use]
    pub fn coordinator_key(&self) -> String {
        format!(
            "{}:{}:{}",
            self.group, self.partition.topic.0, self.partition.index.0
        )
    }
}

/// The group epoch at which a share partition was initialised or reset.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct StateEpoch(pub i32);

/// What the share coordinator knows about a share partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StoredState {
    pub state_epoch: StateEpoch,
    /// The epoch of the newest leader that has read or written this state.
    pub leader_epoch: Option<LeaderEpoch>,
    pub progress: Progress,
}

/// One record of a partition of `__share_group_state`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Record {
    /// The whole state. `None` is a tombstone.
    Snapshot(SharePartitionKey, Option<Snapshot>),
    /// A change since the last snapshot.
    Update(SharePartitionKey, Update),
}

/// The whole state of a share partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[doc(alias = "ShareSnapshotValue")]
pub struct Snapshot {
    pub snapshot_epoch: i32,
    pub state: StoredState,
    /// The time of the initialisation, in ms since 1970.
    pub created_ms: i64,
    /// The time of this snapshot, in ms since 1970.
    pub written_ms: i64,
}

/// A change of a share partition.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(alias = "ShareUpdateValue")]
pub struct Update {
    pub snapshot_epoch: i32,
    pub leader_epoch: LeaderEpoch,
    pub change: Progress,
    /// [`Progress::complete_count`] after the change.
    pub complete_count: i64,
}
