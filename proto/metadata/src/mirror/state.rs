//! The state of mirrors in the image, and its changes.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use ids::{LeaderEpoch, Offset, PartitionId, TopicId};
use imbl::OrdMap;

use super::settings::MirrorSettings;
use crate::security::Acl;

/// All mirrors of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MirrorImage {
    pub by_name: OrdMap<String, Mirror>,
    /// The topics that mirrors have created. They stay here after a promotion.
    pub topics: OrdMap<TopicId, MirrorTopic>,
    /// The partitions that cannot continue.
    pub stopped: OrdMap<PartitionId, StopCause>,
    /// The partitions that may have missed a tombstone at or after an offset, and so may keep keys that the source has
    /// deleted. They continue to follow.
    pub stale: OrdMap<PartitionId, Offset>,
    /// The last time that an operator had a partition copied again.
    pub recopies: OrdMap<PartitionId, Recopy>,
    /// By the name of the mirror. A promotion below `millrace.version` 9 has no entry.
    pub promotions: OrdMap<String, Arc<RecordedPromotion>>,
    /// The ACLs that mirrors have created, each with the name of its mirror. Only these follow a removal at the source.
    pub acls: OrdMap<Acl, String>,
}

/// What is stored about a promotion.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordedPromotion {
    pub is_forced: bool,
    /// The high watermarks of each topic, by partition index. `None` if the partition had no leader.
    pub offsets: BTreeMap<TopicId, Vec<Option<Offset>>>,
}

/// A new start of one partition's copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Recopy {
    /// A replica deletes a log that was last written before this leader epoch.
    pub leader_epoch: LeaderEpoch,
    /// In ms since 1970.
    pub started_ms: i64,
}

/// One mirror.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mirror {
    pub settings: Arc<MirrorSettings>,
    /// Brokers copy nothing from a cluster with another ID.
    pub source_cluster_id: String,
    pub state: MirrorState,
}

/// The state that an operator has chosen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MirrorState {
    Running,
    /// Nothing is copied, and the topics reject writes.
    Paused,
    /// The topics are ordinary topics. This state is final.
    Promoted,
}

impl MirrorState {
    /// Returns the name that commands show.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Running => "running",
            Self::Paused => "paused",
            Self::Promoted => "promoted",
        }
    }
}

/// The origin of a topic that a mirror has created.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MirrorTopic {
    pub mirror: String,
    /// `None` if the source has no topic IDs.
    pub source_id: Option<TopicId>,
    /// In ms since 1970. `None` for a topic that was created below `millrace.version` 9.
    pub created_ms: Option<i64>,
}

/// The reason why a partition cannot continue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StopCause {
    /// The source has lost or replaced records below this offset that were mirrored.
    Truncated(Offset),
    /// The source has another topic with the same name.
    Recreated,
    /// The source may have deleted the marker of the transaction that is open at this offset, before it was mirrored.
    MissedMarker(Offset),
}

impl fmt::Display for StopCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Truncated(end) => write!(
                f,
                "the source truncated its log, and lost records below offset {end} that were mirrored"
            ),
            Self::Recreated => f.write_str("the source deleted the topic and created it again"),
            Self::MissedMarker(first) => write!(
                f,
                "the source may have deleted the marker of the transaction at offset {first} before it was mirrored"
            ),
        }
    }
}

/// The contents of [`crate::record::Record::MirrorChanged`], besides the mirror's name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MirrorChange {
    /// The mirror was created or reconfigured.
    Set(Mirror),
    StateSet(MirrorState),
    /// The mirror was deleted. Its remaining topics and ACLs stay in the cluster.
    Deleted,
    TopicAdded {
        topic: TopicId,
        source_id: Option<TopicId>,
        created_ms: Option<i64>,
    },
    PartitionStopped(PartitionId, StopCause),
    PartitionStale(PartitionId, Offset),
    /// The partition is no longer stopped or stale.
    PartitionRecopied(PartitionId, Recopy),
    PromotionRecorded(Arc<RecordedPromotion>),
    AclAdded(Acl),
    AclRemoved(Acl),
}

impl MirrorImage {
    /// Returns the name and the state of the mirror that owns a topic. A promoted mirror owns none.
    #[must_use]
    pub fn owner_of(&self, topic: TopicId) -> Option<(&str, &Mirror)> {
        let name = &self.topics.get(&topic)?.mirror;
        let mirror = self
            .by_name
            .get(name)
            .filter(|mirror| mirror.state != MirrorState::Promoted)?;
        Some((name, mirror))
    }

    /// Returns true if only a mirror may write to the topic.
    #[must_use]
    pub fn is_read_only(&self, topic: TopicId) -> bool {
        self.owner_of(topic).is_some()
    }

    /// Returns the topics that a mirror has created.
    pub fn topics_of<'a>(&'a self, mirror: &'a str) -> impl Iterator<Item = TopicId> + 'a {
        self.topics
            .iter()
            .filter(move |(_, origin)| origin.mirror == mirror)
            .map(|(id, _)| *id)
    }

    /// Returns the ACLs that a mirror has created.
    pub fn acls_of<'a>(&'a self, mirror: &'a str) -> impl Iterator<Item = &'a Acl> {
        self.acls
            .iter()
            .filter(move |(_, owner)| *owner == mirror)
            .map(|(acl, _)| acl)
    }

    /// Returns a time at which the partition had none of its present records, in ms since 1970.
    #[must_use]
    pub fn copy_started_ms(&self, id: PartitionId) -> Option<i64> {
        match self.recopies.get(&id) {
            Some(recopy) => Some(recopy.started_ms),
            None => self.topics.get(&id.topic)?.created_ms,
        }
    }

    /// Returns the recorded promotion of the mirror that has created a topic.
    #[must_use]
    pub fn promotion_of(&self, topic: TopicId) -> Option<&RecordedPromotion> {
        self.promotions
            .get(&self.topics.get(&topic)?.mirror)
            .map(Arc::as_ref)
    }

    /// Returns the changes that rebuild this state, each with the name of its mirror.
    pub(crate) fn snapshot(&self) -> impl Iterator<Item = (&String, MirrorChange)> {
        let mirrors = self
            .by_name
            .iter()
            .map(|(name, mirror)| (name, MirrorChange::Set(mirror.clone())));
        let topics = self.topics.iter().map(|(topic, origin)| {
            let change = MirrorChange::TopicAdded {
                topic: *topic,
                source_id: origin.source_id,
                created_ms: origin.created_ms,
            };
            (&origin.mirror, change)
        });
        let stopped = self
            .stopped
            .iter()
            .map(|(id, cause)| (self.mirror_of(*id), MirrorChange::PartitionStopped(*id, *cause)));
        let acls = self
            .acls
            .iter()
            .map(|(acl, name)| (name, MirrorChange::AclAdded(acl.clone())));
        // A recopy clears a stop, so the history comes first.
        mirrors
            .chain(topics)
            .chain(self.history())
            .chain(stopped)
            .chain(acls)
    }

    /// Returns the part of the snapshot that needs `millrace.version` 9.
    pub(crate) fn history(&self) -> impl Iterator<Item = (&String, MirrorChange)> {
        let recopies = self
            .recopies
            .iter()
            .map(|(id, recopy)| (self.mirror_of(*id), MirrorChange::PartitionRecopied(*id, *recopy)));
        let stale = self
            .stale
            .iter()
            .map(|(id, from)| (self.mirror_of(*id), MirrorChange::PartitionStale(*id, *from)));
        let promotions = self
            .promotions
            .iter()
            .map(|(name, promotion)| (name, MirrorChange::PromotionRecorded(Arc::clone(promotion))));
        recopies.chain(stale).chain(promotions)
    }

    fn mirror_of(&self, id: PartitionId) -> &String {
        &self.topics[&id.topic].mirror
    }

    pub(crate) fn remove_topic(&mut self, topic: TopicId) {
        if self.topics.remove(&topic).is_some() {
            remove_partitions(&mut self.stopped, topic);
            remove_partitions(&mut self.stale, topic);
            remove_partitions(&mut self.recopies, topic);
        }
    }
}

fn remove_partitions<T: Clone>(map: &mut OrdMap<PartitionId, T>, topic: TopicId) {
    let removed: Vec<PartitionId> = map.keys().copied().filter(|id| id.topic == topic).collect();
    for id in removed {
        map.remove(&id);
    }
}
