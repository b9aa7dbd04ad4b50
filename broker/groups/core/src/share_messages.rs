//! The description of a share group, and the jobs with which it changes its state in the share coordinator.

use ids::{Offset, PartitionId};

use super::share_record::{ShareAssignment, ShareMemberMetadata};
use super::types::{Epoch, GroupId, MemberId, Partitions};

/// A group in a ShareGroupDescribe response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShareGroupDescription {
    /// Kafka's name for the state (G-5).
    pub state: &'static str,
    pub epoch: Epoch,
    pub assignment_epoch: Epoch,
    pub members: Vec<ShareMemberDescription>,
    /// The partitions that have a state in the share coordinator.
    pub initialized: Partitions,
}

/// A member in a ShareGroupDescribe response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShareMemberDescription {
    pub member: MemberId,
    pub metadata: ShareMemberMetadata,
    pub current: ShareAssignment,
}

/// Requests that the shell sends to the share coordinators once, and whose result it reports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShareStateJob {
    pub id: u64,
    pub group: GroupId,
    /// The committed group epoch.
    pub epoch: Epoch,
    pub changes: Vec<(PartitionId, ShareStateChange)>,
}

/// What a job does to one share partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ShareStateChange {
    /// Without an offset, the partition leader chooses one.
    Initialize(Option<Offset>),
    /// An administrator sets the start offset.
    Reset(Offset),
    Delete,
}

/// The result of a [`ShareStateJob`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShareStateResult {
    pub job: u64,
    pub group: GroupId,
    /// The partitions whose change may not have taken effect.
    pub failed: Partitions,
}
