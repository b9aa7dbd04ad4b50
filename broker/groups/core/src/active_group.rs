//! What the coordinator needs to judge the progress of a group that is in use.

use std::collections::BTreeSet;
use std::time::Duration;

use ids::{Offset, PartitionId};

use crate::types::{GroupId, TopicName};

/// A group stays active for so long after its last member and its last commit. Kubernetes waits for up to half of that
/// before it restarts a container.
pub const ACTIVE_FOR: Duration = Duration::from_mins(10);

/// A group that has members, or has recently had members or a commit.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ActiveGroup {
    pub group: GroupId,
    pub members: usize,
    /// True while a classic group rebalances, which stops its commits.
    pub is_rebalancing: bool,
    /// The topics to which the members subscribe.
    pub topics: BTreeSet<TopicName>,
    /// The assignors that all members of a classic group support.
    pub common_assignors: Vec<String>,
    /// The values of `group.remote.assignor` in a consumer group, each with its number of members.
    pub remote_assignors: Vec<(String, usize)>,
    pub offsets: Vec<ActiveOffset>,
}

/// A committed offset in a partition that exists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ActiveOffset {
    pub partition: PartitionId,
    pub offset: Offset,
    /// True if a client has committed it within [`ACTIVE_FOR`].
    pub is_recent: bool,
}
