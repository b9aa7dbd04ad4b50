//! The metadata image: the state that results from replaying the metadata log. Versions share structure, so keeping two
//! images (decided and committed) and giving one to every request is cheap.
//!
//! The image holds no soft state, such as heartbeat times, and makes no decisions. [`crate::replay`] applies records to
//! it.

use std::collections::BTreeMap;
use std::sync::Arc;

use imbl::OrdMap;

use crate::balancer::BalancerMove;
use crate::loss::{Loss, LossScope};
use crate::mirror::MirrorImage;
pub use crate::partition::{LogEndPosition, LogReport, Partition};
use crate::partition_index::PartitionLookup;
use crate::record::{ConfigResource, Endpoint, LevelRange};
use crate::remote_log::RemoteImage;
use crate::restart::RestartImage;
use crate::rollback::{Counters, Lineage, RollbackImage, TermHistory};
use crate::security::SecurityImage;
use crate::wal::WalImage;
use ids::{
    BrokerEpoch, BrokerId, DirectoryId, IncarnationId, MetadataOffset, PartitionId, PartitionIndex,
    ProducerId, StorageMode, Term, TopicId,
};

/// The whole metadata of a cluster at one offset.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[doc(alias = "MetadataImage")]
pub struct Image {
    /// The offset of the next record. The image contains all records below it.
    pub next_offset: MetadataOffset,
    /// The term in which the last batch was decided.
    pub last_term: Term,
    /// The recent terms, which identify this history.
    pub terms: TermHistory,
    /// The most recent rollback.
    pub rollback: RollbackImage,
    /// Restart leases and maintenance mode.
    pub restarts: RestartImage,
    /// The losses that no operator has acknowledged.
    pub losses: OrdMap<LossScope, Loss>,
    /// The moves in progress that the balancer owns.
    pub balancer_moves: OrdMap<PartitionId, BalancerMove>,
    /// The object store and the remote logs.
    pub remote: RemoteImage,
    /// The write-ahead logs of diskless topics.
    pub wal: WalImage,
    /// The mirrors of other clusters.
    pub mirrors: MirrorImage,
    /// Registered brokers, fenced ones included.
    pub brokers: OrdMap<BrokerId, Arc<Broker>>,
    /// Topics by ID.
    pub topics: OrdMap<TopicId, Arc<Topic>>,
    /// Topic IDs by name.
    pub topic_names: OrdMap<String, TopicId>,
    /// Configuration values as given, per resource and key.
    pub configs: OrdMap<ConfigResource, Arc<BTreeMap<String, String>>>,
    /// Finalised features above level 0.
    pub features: OrdMap<String, i16>,
    /// ACLs, quotas and SCRAM credentials.
    pub security: SecurityImage,
    /// The first producer ID that was never allocated.
    pub next_producer_id: ProducerId,
    /// An index of partitions by broker. Replay keeps it consistent with `topics`.
    pub(crate) lookup: PartitionLookup,
}

/// A registered broker.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(alias = "BrokerRegistration")]
pub struct Broker {
    pub epoch: BrokerEpoch,
    /// Offset of the `BrokerRegistered` record itself; a broker is caught up when it has applied it (R1.4, R1.23).
    pub registered_at: MetadataOffset,
    pub incarnation: IncarnationId,
    pub endpoints: Vec<Endpoint>,
    /// The supported feature levels, sorted by name.
    pub features: Vec<(String, LevelRange)>,
    /// `broker.rack`.
    pub rack: Option<String>,
    /// `min.insync.replicas` in the broker's static configuration; `None` if an older release did not record it.
    pub static_min_isr: Option<u32>,
    /// The broker is configured for tiered storage.
    pub has_object_store: bool,
    /// `log.dirs.ephemeral`: the broker hosts only diskless partitions.
    pub is_ephemeral: bool,
    /// Online log directories.
    pub directories: Vec<DirectoryId>,
    /// The directories that get no new replicas, as the broker last reported (R3.83).
    pub cordoned: Vec<DirectoryId>,
    /// A fenced broker can neither lead nor join an ISR.
    pub fenced: bool,
    pub in_controlled_shutdown: bool,
}

impl Broker {
    /// Returns true if the broker may be elected or join an ISR (R1.34).
    #[must_use]
    pub fn is_active(&self) -> bool {
        !self.fenced && !self.in_controlled_shutdown
    }

    /// Returns true if a topic in this mode needs an object store, and the broker has none.
    #[must_use]
    pub fn lacks_store_for(&self, mode: StorageMode) -> bool {
        mode != StorageMode::Local && !self.has_object_store
    }

    /// Returns true if the metadata shows the directory as online (R3.12). `UNASSIGNED` counts as online: new replicas
    /// never have it (R3.80), and the location of replicas from older metadata is unknown.
    #[must_use]
    pub fn is_directory_online(&self, directory: DirectoryId) -> bool {
        match directory {
            DirectoryId::UNASSIGNED | DirectoryId::MIGRATING => true,
            chosen => self.directories.contains(&chosen),
        }
    }

    /// Returns the endpoint of a listener.
    #[must_use]
    pub fn endpoint(&self, listener: &str) -> Option<&Endpoint> {
        self.endpoints
            .iter()
            .find(|endpoint| endpoint.listener == listener)
    }
}

/// A topic and its partitions.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(alias = "TopicImage")]
pub struct Topic {
    pub id: TopicId,
    pub name: String,
    /// Indexes are dense from 0.
    pub partitions: OrdMap<PartitionIndex, Arc<Partition>>,
}

impl Image {
    /// Returns a partition's name as TOPIC-NUMBER, with the topic's ID if it does not exist.
    #[must_use]
    pub fn partition_name(&self, id: PartitionId) -> String {
        match self.topics.get(&id.topic) {
            Some(topic) => format!("{}-{}", topic.name, id.index),
            None => id.to_string(),
        }
    }

    /// Returns `metadata`, or the name of the partition.
    #[must_use]
    pub fn loss_name(&self, scope: LossScope) -> String {
        match scope {
            LossScope::Metadata => "metadata".to_owned(),
            LossScope::Partition(id) => self.partition_name(id),
        }
    }

    /// Returns the topic with this name.
    #[must_use]
    pub fn topic_by_name(&self, name: &str) -> Option<&Arc<Topic>> {
        self.topic_names.get(name).and_then(|id| self.topics.get(id))
    }

    /// Returns true if the broker is registered and the directory of its replica is online (R3.12).
    #[must_use]
    pub fn is_replica_online(&self, partition: &Partition, broker: BrokerId) -> bool {
        let directory = partition.directory_on(broker);
        let registered = self.brokers.get(&broker);
        registered
            .is_some_and(|broker| directory.is_none_or(|directory| broker.is_directory_online(directory)))
    }

    /// Returns the partition with this ID.
    #[must_use]
    pub fn partition(&self, id: PartitionId) -> Option<&Arc<Partition>> {
        self.topics
            .get(&id.topic)
            .and_then(|topic| topic.partitions.get(&id.index))
    }

    /// Returns every partition of every topic.
    pub fn partitions(&self) -> impl Iterator<Item = (PartitionId, &Arc<Partition>)> {
        self.topics.values().flat_map(|topic| {
            let id = |index| PartitionId {
                topic: topic.id,
                index,
            };
            topic
                .partitions
                .iter()
                .map(move |(index, state)| (id(*index), state))
        })
    }

    /// Returns the history that led to this image.
    #[must_use]
    pub fn lineage(&self) -> Lineage {
        Lineage {
            next_offset: self.next_offset,
            last_term: self.last_term,
            terms: self.terms.clone(),
        }
    }

    /// Returns the highest value of each counter. This visits every partition.
    #[must_use]
    pub fn counters(&self) -> Counters {
        let mut highest = Counters {
            next_offset: self.next_offset,
            term: self.last_term,
            next_producer_id: self.next_producer_id,
            ..Counters::default()
        };
        for (_, state) in self.partitions() {
            highest.leader_epoch = highest.leader_epoch.max(state.leader_epoch);
            highest.partition_epoch = highest.partition_epoch.max(state.epoch);
        }
        highest
    }

    /// Returns the index of partitions by broker.
    #[must_use]
    pub fn lookup(&self) -> &PartitionLookup {
        &self.lookup
    }

    /// Returns the finalized level of a feature, or 0 if it is disabled.
    #[must_use]
    pub fn feature_level(&self, name: &str) -> i16 {
        self.features.get(name).copied().unwrap_or(0)
    }

    /// Returns a configuration value as it was written.
    #[must_use]
    pub fn config(&self, resource: &ConfigResource, key: &str) -> Option<&str> {
        self.configs.get(resource)?.get(key).map(String::as_str)
    }

    /// Returns true if a broker gets no new replicas (R3.83).
    #[must_use]
    pub fn is_cordoned(&self, broker: BrokerId) -> bool {
        let all_cordoned = |broker: &Arc<Broker>| {
            !broker.cordoned.is_empty() && broker.directories.iter().all(|one| broker.cordoned.contains(one))
        };
        self.is_cordoned_dynamically(broker) || self.brokers.get(&broker).is_some_and(all_cordoned)
    }

    /// Returns true if the broker's `cordoned.log.dirs` override is `*`, which applies without a report from the
    /// broker.
    #[must_use]
    pub fn is_cordoned_dynamically(&self, broker: BrokerId) -> bool {
        let given = self.config(
            &ConfigResource::Broker(broker),
            crate::reassignment_keys::CORDONED_LOG_DIRS,
        );
        given.is_some_and(|given| given.trim() == crate::reassignment_keys::ALL)
    }

    /// Returns true if `millrace broker drain` is draining the broker, or was interrupted.
    #[must_use]
    pub fn is_draining(&self, broker: BrokerId) -> bool {
        let marker = crate::reassignment_keys::drain_marker(broker.0);
        self.config(&ConfigResource::ClusterDefault, &marker).is_some()
    }

    /// Returns true if no record has been applied.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.next_offset == MetadataOffset(0)
    }
}
