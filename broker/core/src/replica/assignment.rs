//! The metadata of one partition as its replica needs it. It is a separate value, so that a replica never keeps an
//! image alive.

use std::collections::BTreeMap;
use std::sync::Arc;

use ids::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, PartitionId, StorageMode};
use metadata::image::{Image, Partition};
use metadata::record::ConfigResource;

/// The configuration key of [`MinIsr`].
const MIN_ISR_CONFIG: &str = "min.insync.replicas";

/// `min.insync.replicas` as configured; the effective minimum is never above the number of replicas (F-35).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct MinIsr(pub usize);

/// A broker's eligibility for the ISR of a partition, according to its registration (R1.34).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IsrEligibility {
    /// Unfenced and not shutting down.
    Active,
    Fenced,
    ShuttingDown,
    /// Unfenced, but the log directory of its replica has failed.
    DirectoryFailed,
}

/// The registration of a broker that holds a replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplicaRegistration {
    pub epoch: BrokerEpoch,
    pub eligibility: IsrEligibility,
}

/// The metadata of one partition, as seen by one of its replicas.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicaAssignment {
    pub partition: PartitionId,
    /// The local broker. One of `state.replicas`.
    pub me: BrokerId,
    pub state: Arc<Partition>,
    /// Effective minimum: at least 1, at most the number of replicas (F-35).
    pub min_isr: MinIsr,
    /// The registrations of the replicas, including `me`. Unregistered brokers are omitted.
    pub registrations: BTreeMap<BrokerId, ReplicaRegistration>,
    /// A replica treats `Local` and `Tiered` alike, so a change between these two does not send it a new assignment.
    pub storage_mode: StorageMode,
    /// For a diskless partition, the log start offset that its next leader would have. Zero for other partitions.
    pub stored_log_start: Offset,
    /// Only a mirror may write to the partition.
    pub is_mirror: bool,
    /// A mirror has copied the topic and was promoted, so its source's producers may try to write here.
    pub is_promoted: bool,
    /// The leader epoch in which a mirror last began to copy the partition again.
    pub recopy_epoch: Option<LeaderEpoch>,
    /// The leader epochs from before the last metadata rollback are below this one.
    pub rollback_epoch: Option<LeaderEpoch>,
}

impl ReplicaAssignment {
    /// Returns the assignment of `partition` on `me`, or `None` if the partition does not exist or `me` is not a
    /// replica. `configured` applies if neither the topic nor a broker resource sets `min.insync.replicas`.
    #[must_use]
    pub fn from_image(
        image: &Image,
        partition: PartitionId,
        me: BrokerId,
        configured: MinIsr,
    ) -> Option<Self> {
        let state = image.partition(partition)?;
        if !state.replicas.contains(&me) {
            return None;
        }
        let topic = &image.topics.get(&partition.topic)?.name;
        let min = min_isr(image, topic, me, configured);
        let registrations = state
            .replicas
            .iter()
            .filter_map(|id| Some((*id, registration(image, state, *id)?)));
        let storage_mode = image.storage_mode(partition.topic);
        Some(Self {
            partition,
            me,
            state: Arc::clone(state),
            min_isr: MinIsr(metadata::min_isr::effective(min.0, state)),
            registrations: registrations.collect(),
            storage_mode,
            stored_log_start: match storage_mode {
                StorageMode::Local | StorageMode::Tiered => Offset::ZERO,
                StorageMode::Diskless => image.remote.log(partition).start,
            },
            is_mirror: image.mirrors.is_read_only(partition.topic),
            is_promoted: image.mirrors.promotion_of(partition.topic).is_some(),
            recopy_epoch: image
                .mirrors
                .recopies
                .get(&partition)
                .map(|recopy| recopy.leader_epoch),
            rollback_epoch: image.rollback.last.map(|last| last.raised_to.leader_epoch),
        })
    }

    /// Returns the last leader epoch that may have begun with an unclean election. A rollback can lose the record of one.
    #[must_use]
    pub fn possibly_unclean_epoch(&self) -> Option<LeaderEpoch> {
        self.state.last_unclean_epoch.max(self.rollback_epoch)
    }

    /// Returns true if a replica that was reassigned away may hold records that an unclean election gave up. `current`
    /// is the partition without this replica, and `last_epoch` the leader epoch of the log's last record.
    #[must_use]
    pub fn may_hold_lost_records(&self, current: &Partition, last_epoch: Option<LeaderEpoch>) -> bool {
        let unclean_epoch = current.last_unclean_epoch;
        let has_caught_up =
            unclean_epoch <= Some(self.state.leader_epoch) && self.state.isr.contains(&self.me);
        let is_reassigned = !current.replicas.contains(&self.me) && !self.is_diskless();
        is_reassigned && !has_caught_up && last_epoch.is_some() && last_epoch < unclean_epoch
    }

    /// Returns true if an operator has discarded the log whose last leader epoch this is.
    #[must_use]
    pub fn discards_log(&self, last_epoch: Option<LeaderEpoch>) -> bool {
        last_epoch.is_some() && last_epoch < self.recopy_epoch
    }

    /// Returns true if the write-ahead log in the object store takes the place of followers.
    #[must_use]
    pub fn is_diskless(&self) -> bool {
        self.storage_mode == StorageMode::Diskless
    }

    /// Returns true if the broker of this replica is registered, and neither fenced nor shutting down.
    #[must_use]
    pub fn is_running(&self, broker: BrokerId) -> bool {
        let registration = self.registrations.get(&broker);
        registration.is_some_and(|registration| registration.eligibility == IsrEligibility::Active)
    }

    /// Returns true if another broker leads, and no election relies on this replica's log.
    #[must_use]
    pub fn is_replaceable(&self) -> bool {
        self.state.leader.is_some() && !self.state.is_in_isr_or_elr(self.me)
    }

    /// Returns this assignment without its leader, for an elected replica that cannot serve yet.
    #[must_use]
    pub fn without_leader(&self) -> Self {
        let state = Arc::new(Partition {
            leader: None,
            ..Partition::clone(&self.state)
        });
        Self {
            state,
            ..self.clone()
        }
    }

    /// Returns true if `me` is the leader.
    #[must_use]
    pub fn is_local_leader(&self) -> bool {
        self.state.leader == Some(self.me)
    }
}

/// Returns a broker's registration and its ISR eligibility for `partition`.
#[must_use]
pub fn registration(image: &Image, partition: &Partition, broker: BrokerId) -> Option<ReplicaRegistration> {
    image.brokers.get(&broker).map(|registered| ReplicaRegistration {
        epoch: registered.epoch,
        eligibility: match (registered.fenced, registered.in_controlled_shutdown) {
            (true, _) => IsrEligibility::Fenced,
            (false, true) => IsrEligibility::ShuttingDown,
            (false, false) if !image.is_replica_online(partition, broker) => IsrEligibility::DirectoryFailed,
            (false, false) => IsrEligibility::Active,
        },
    })
}

/// Returns a topic's `min.insync.replicas`: the topic's value, else the broker's, else the cluster default, else
/// `configured` (F-36).
#[must_use]
pub fn min_isr(image: &Image, topic: &str, me: BrokerId, configured: MinIsr) -> MinIsr {
    let resources = [
        ConfigResource::Topic(topic.to_owned()),
        ConfigResource::Broker(me),
        ConfigResource::ClusterDefault,
    ];
    let values = resources
        .iter()
        .filter_map(|resource| image.configs.get(resource)?.get(MIN_ISR_CONFIG));
    // The controller never accepts a value that is not a number. If one appears, use the next layer.
    values
        .filter_map(|text| text.trim().parse().ok())
        .next()
        .map_or(configured, MinIsr)
}
