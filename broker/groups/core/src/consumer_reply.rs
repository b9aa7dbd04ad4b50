//! The replies to ConsumerGroupHeartbeat and ConsumerGroupDescribe, without their wire format.

use std::sync::Arc;
use std::time::Duration;

use super::assignor::Assignor;
use super::consumer_record::{CurrentAssignment, MemberMetadata};
use super::types::{Epoch, MemberId, Partitions};

/// The result of a successful ConsumerGroupHeartbeat request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HeartbeatResult {
    pub member: MemberId,
    pub epoch: Epoch,
    pub interval: Duration,
    /// `None` if the member already knows its assignment (G-36).
    pub assignment: Option<Partitions>,
    /// The shell must look up these regular expressions with the member's permissions, and report the matches.
    pub regexes_to_resolve: Vec<String>,
}

/// The state of a consumer group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConsumerGroupState {
    Empty,
    /// The target assignment is older than the group epoch.
    Assigning,
    /// A member does not have its target assignment yet.
    Reconciling,
    Stable,
}

impl ConsumerGroupState {
    /// Returns Kafka's name for the state (G-5).
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Empty => "Empty",
            Self::Assigning => "Assigning",
            Self::Reconciling => "Reconciling",
            Self::Stable => "Stable",
        }
    }
}

/// A group in a ConsumerGroupDescribe response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsumerGroupDescription {
    pub state: ConsumerGroupState,
    pub epoch: Epoch,
    pub assignment_epoch: Epoch,
    pub assignor: Assignor,
    pub members: Vec<ConsumerMemberDescription>,
    /// The time until the assignment interval allows the next target assignment, if one is due.
    pub assignment_delay: Option<Duration>,
}

/// A member in a ConsumerGroupDescribe response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsumerMemberDescription {
    pub member: MemberId,
    pub metadata: MemberMetadata,
    pub current: CurrentAssignment,
    pub target: Arc<Partitions>,
    /// The time since the member was instructed to revoke partitions, or since this coordinator loaded the group.
    pub revoking_for: Option<Duration>,
    pub rebalance_timeout_left: Option<Duration>,
    pub session_timeout_left: Option<Duration>,
}
