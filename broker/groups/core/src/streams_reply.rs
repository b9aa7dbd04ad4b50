//! The replies to StreamsGroupHeartbeat and StreamsGroupDescribe, without their wire format.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use super::streams_record::{StreamsAssignment, StreamsMemberMetadata};
use super::tasks::{TaskOffsets, Tasks, UserEndpoint};
use super::topology::{Topology, TopologyProblem};
use super::types::{Epoch, MemberId, TopicName};

/// The result of a successful StreamsGroupHeartbeat request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StreamsHeartbeatResult {
    pub member: MemberId,
    pub epoch: Epoch,
    pub interval: Duration,
    pub task_offset_interval: Duration,
    /// `None` for a member that leaves.
    pub acceptable_recovery_lag: Option<i64>,
    /// `None` if the member already knows its tasks.
    pub tasks: Option<Tasks>,
    pub statuses: Vec<StreamsStatus>,
    pub endpoints_epoch: i32,
    /// `None` if the member already knows the endpoints of this epoch.
    pub endpoints: Option<Arc<[EndpointPartitions]>>,
    /// True if the member should send the description of its topology.
    pub requests_description: bool,
}

/// A condition of the group or the member that every heartbeat response reports while it lasts (Z-2).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StreamsStatus {
    /// The member's topology epoch is below this one of the group.
    StaleTopology(i32),
    /// The shell must create the missing internal topics with the member's permissions.
    NotReady(Arc<TopologyProblem>),
    /// This member has requested a shutdown.
    ShutdownApplication(MemberId),
    /// The next target assignment waits for the time that this group config sets.
    AssignmentDelayed(&'static str),
    MissingClientTags(Vec<String>),
}

impl fmt::Display for StreamsStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::StaleTopology(epoch) => write!(f, "the group has the newer topology epoch {epoch}"),
            Self::NotReady(problem) => problem.fmt(f),
            Self::ShutdownApplication(member) => {
                write!(f, "member {member} has asked the application to shut down")
            }
            Self::AssignmentDelayed(key) => write!(f, "the next assignment waits for {key}"),
            Self::MissingClientTags(tags) => write!(
                f,
                "streams.rack.aware.assignment.tags names tags that this client lacks; set client.tag.{}",
                tags.join(" and client.tag.")
            ),
        }
    }
}

/// The input partitions whose state an application instance can serve to interactive queries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EndpointPartitions {
    pub endpoint: UserEndpoint,
    pub active: Vec<(TopicName, Vec<i32>)>,
    /// Includes the warm-up tasks.
    pub standby: Vec<(TopicName, Vec<i32>)>,
}

/// A group in a StreamsGroupDescribe response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StreamsGroupDescription {
    /// Kafka's name for the state (G-5).
    pub state: &'static str,
    pub epoch: Epoch,
    pub assignment_epoch: Epoch,
    pub topology: Arc<Topology>,
    pub problem: Option<Arc<TopologyProblem>>,
    /// The description that a member has sent, as the shell encoded it.
    pub topology_description: Option<Bytes>,
    pub members: Vec<StreamsMemberDescription>,
    /// The time until the next target assignment, if one is due and delayed.
    pub assignment_delay: Option<Duration>,
    pub shutdown_requested_by: Option<MemberId>,
}

/// A member in a StreamsGroupDescribe response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StreamsMemberDescription {
    pub member: MemberId,
    pub metadata: StreamsMemberMetadata,
    pub current: StreamsAssignment,
    pub target: Arc<Tasks>,
    pub task_offsets: TaskOffsets,
    pub task_end_offsets: TaskOffsets,
    /// The time since the member was instructed to revoke tasks, or since this coordinator loaded the group.
    pub revoking_for: Option<Duration>,
    pub rebalance_timeout_left: Option<Duration>,
    pub session_timeout_left: Option<Duration>,
}
