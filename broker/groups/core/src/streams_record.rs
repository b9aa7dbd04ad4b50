//! The records of a streams group. The shell encodes them in Kafka's formats.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::consumer_record::{MemberState, TargetEpoch};
use super::request::ClientInfo;
use super::tasks::{TaskId, TaskRole, Tasks, UserEndpoint};
use super::topology::Topology;
use super::types::{Epoch, InstanceId, MemberId};

/// One record of a streams group. A value of `None` is a tombstone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StreamsRecord {
    /// The group exists as long as this record does.
    Metadata(Option<StreamsGroupEpoch>),
    Topology(Option<Arc<Topology>>),
    Member(MemberId, Option<Box<StreamsMemberMetadata>>),
    TargetMetadata(Option<TargetEpoch>),
    Target(MemberId, Option<Arc<Tasks>>),
    Current(MemberId, Option<StreamsAssignment>),
}

/// The group epoch, and the inputs whose change starts the next one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[doc(alias = "StreamsGroupMetadataValue")]
pub struct StreamsGroupEpoch {
    pub epoch: Epoch,
    /// A hash of the metadata of the topology's topics.
    pub metadata_hash: i64,
    /// The topology epoch, if all topics existed with the right partition counts.
    pub validated_topology_epoch: Option<i32>,
    /// The configuration of the assignor.
    pub assignment_configs: BTreeMap<String, String>,
}

/// What a member has told the coordinator about itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[doc(alias = "StreamsGroupMemberMetadataValue")]
pub struct StreamsMemberMetadata {
    pub instance: Option<InstanceId>,
    pub rack: Option<String>,
    pub client: ClientInfo,
    pub rebalance_timeout_ms: i32,
    pub topology_epoch: i32,
    /// The stream threads of one application instance have the same process ID.
    pub process: String,
    pub endpoint: Option<UserEndpoint>,
    pub tags: BTreeMap<String, String>,
}

/// A task that a member owns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OwnedTask {
    pub role: TaskRole,
    /// The member epoch at which an active task was assigned. It is zero for the other roles.
    pub assigned_at: Epoch,
}

/// Tasks with their roles and epochs.
pub type OwnedTasks = BTreeMap<TaskId, OwnedTask>;

/// The tasks that a member owns. An active task that becomes a standby task is in both sets.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[doc(alias = "StreamsGroupCurrentMemberAssignmentValue")]
pub struct StreamsAssignment {
    pub epoch: Epoch,
    pub previous_epoch: Epoch,
    pub state: MemberState,
    pub assigned: OwnedTasks,
    pub pending_revocation: OwnedTasks,
}

impl StreamsAssignment {
    /// Returns the assigned tasks and those pending revocation.
    pub fn owned(&self) -> impl Iterator<Item = (&TaskId, &OwnedTask)> {
        self.assigned.iter().chain(&self.pending_revocation)
    }

    /// Returns the member epoch at which the member got this task as an active one.
    #[must_use]
    pub fn active_since(&self, task: &TaskId) -> Option<Epoch> {
        let mut owned = self
            .assigned
            .get(task)
            .into_iter()
            .chain(self.pending_revocation.get(task));
        owned
            .find(|owned| owned.role == TaskRole::Active)
            .map(|owned| owned.assigned_at)
    }
}

/// Returns the tasks without their epochs.
#[must_use]
pub fn task_roles(owned: &OwnedTasks) -> Tasks {
    owned
        .iter()
        .map(|(task, owned)| (task.clone(), owned.role))
        .collect()
}

impl StreamsRecord {
    /// Returns the member that the record is about.
    pub(super) fn member(&self) -> Option<&MemberId> {
        match self {
            Self::Member(member, _) | Self::Target(member, _) | Self::Current(member, _) => Some(member),
            Self::Metadata(_) | Self::Topology(_) | Self::TargetMetadata(_) => None,
        }
    }

    /// Returns an upper bound of the encoded size, excluding the group ID.
    pub(super) fn size_bytes(&self) -> usize {
        const FIXED_BYTES: usize = 48;
        let task_bytes = |task: &TaskId| 20 + task.subtopology.as_str().len();
        let variable = match self {
            Self::Metadata(Some(epoch)) => pairs_bytes(&epoch.assignment_configs),
            Self::Topology(Some(topology)) => topology.size_bytes(),
            Self::Member(_, Some(member)) => member.size_bytes(),
            Self::Target(_, Some(tasks)) => tasks.keys().map(task_bytes).sum(),
            Self::Current(_, Some(current)) => current.owned().map(|(task, _)| task_bytes(task)).sum(),
            _ => 0,
        };
        FIXED_BYTES + self.member().map_or(0, |member| member.as_str().len()) + variable
    }
}

impl StreamsMemberMetadata {
    fn size_bytes(&self) -> usize {
        let host = self.endpoint.as_ref().map(|endpoint| &endpoint.host);
        let texts = [&self.client.id, &self.client.host, &self.process]
            .into_iter()
            .chain(&self.rack)
            .chain(host);
        let instance = self
            .instance
            .as_ref()
            .map_or(0, |instance| instance.as_str().len());
        texts.map(String::len).sum::<usize>() + instance + pairs_bytes(&self.tags)
    }
}

fn pairs_bytes(pairs: &BTreeMap<String, String>) -> usize {
    pairs.iter().map(|(key, value)| 8 + key.len() + value.len()).sum()
}
