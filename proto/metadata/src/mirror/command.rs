//! The requests that change a mirror. Tools send them to a broker, and brokers to the controller.

use std::collections::BTreeMap;

use ids::{LeaderEpoch, Offset, PartitionId, TopicId};

use super::settings::MirrorSettings;
use super::state::{MirrorState, StopCause};
use crate::security::Acl;

/// The partitions in one [`MirrorAction::Recopy`], so that its records fit into one metadata batch.
pub const RECOPY_PARTITIONS_MAX: usize = 2_000;

/// A request for one mirror.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MirrorCommand {
    pub mirror: String,
    /// The ID that the broker has found at the source. It is empty in actions that do not contact the source.
    pub source_cluster_id: String,
    pub action: MirrorAction,
}

/// The change that a [`MirrorCommand`] requests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MirrorAction {
    Create(MirrorSettings),
    /// Replaces the settings. If they have no client keys, the mirror keeps its own.
    Update(MirrorSettings),
    /// The state `Promoted` is a forced promotion without offsets.
    SetState(MirrorState),
    Promote(Promotion),
    /// Deletes the records of these partitions, given by topic name and index, and copies them again.
    Recopy(Vec<(String, i32)>),
    Delete {
        deletes_topics: bool,
    },
    /// Applies what has changed at the source. Only brokers may send it.
    Follow(SourceChanges),
    /// Stops partitions that the sender leads in these epochs. Only brokers may send it.
    Stop(Vec<(PartitionId, LeaderEpoch, StopCause)>),
    /// Marks partitions that the sender leads in these epochs as stale from an offset on. Only brokers may send it.
    MarkStale(Vec<(PartitionId, LeaderEpoch, Offset)>),
}

/// A request to promote a mirror.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Promotion {
    /// Stopped and stale partitions are accepted.
    pub is_forced: bool,
    /// The high watermarks of each topic, by partition index.
    pub offsets: BTreeMap<String, Vec<Option<Offset>>>,
}

/// The differences between the source and this cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SourceChanges {
    pub topics: Vec<SourceTopic>,
    pub added_acls: Vec<Acl>,
    pub removed_acls: Vec<Acl>,
}

/// A topic to create or to alter.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SourceTopic {
    pub name: String,
    /// `None` if the source has no topic IDs.
    pub id: Option<TopicId>,
    pub partitions: i32,
    pub replication_factor: i32,
    /// The configs that differ. `None` removes one.
    pub configs: Vec<(String, Option<String>)>,
}
