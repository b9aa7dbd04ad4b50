//! The state of mirrors in the image, and its changes.

use std::fmt;
use std::sync::Arc;

use ids::{Offset, PartitionId, TopicId};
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
    /// The ACLs that mirrors have created, each with the name of its mirror. Only these follow a removal at the source.
    pub acls: OrdMap<Acl, String>,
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
}

/// The reason why a partition cannot continue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StopCause {
    /// The source has lost or replaced records below this offset that were mirrored.
    Truncated(Offset),
    /// The source has another topic with the same name.
    Recreated,
    /// The source has deleted the marker of the transaction that is open at this offset, before it was mirrored.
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
                "the source deleted the marker of the transaction at offset {first} before it was mirrored"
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
    },
    PartitionStopped(PartitionId, StopCause),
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
            .filter(|it| it.state != MirrorState::Promoted)?;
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
            .filter(move |(_, it)| it.mirror == mirror)
            .map(|(id, _)| *id)
    }

    /// Returns the ACLs that a mirror has created.
    pub fn acls_of<'a>(&'a self, mirror: &'a str) -> impl Iterator<Item = &'a Acl> {
        self.acls
            .iter()
            .filter(move |(_, it)| *it == mirror)
            .map(|(acl, _)| acl)
    }

    /// Returns the changes that rebuild this state, each with the name of its mirror.
    pub(crate) fn snapshot(&self) -> impl Iterator<Item = (&String, MirrorChange)> {
        let mirrors = self
            .by_name
            .iter()
            .map(|(name, it)| (name, MirrorChange::Set(it.clone())));
        let topics = self.topics.iter().map(|(topic, it)| {
            let (topic, source_id) = (*topic, it.source_id);
            (&it.mirror, MirrorChange::TopicAdded { topic, source_id })
        });
        let stopped = self.stopped.iter().map(|(id, cause)| {
            (
                &self.topics[&id.topic].mirror,
                MirrorChange::PartitionStopped(*id, *cause),
            )
        });
        let acls = self
            .acls
            .iter()
            .map(|(acl, name)| (name, MirrorChange::AclAdded(acl.clone())));
        mirrors.chain(topics).chain(stopped).chain(acls)
    }

    pub(crate) fn remove_topic(&mut self, topic: TopicId) {
        if self.topics.remove(&topic).is_some() {
            let stopped: Vec<_> = self
                .stopped
                .keys()
                .copied()
                .filter(|id| id.topic == topic)
                .collect();
            for id in stopped {
                self.stopped.remove(&id);
            }
        }
    }
}
