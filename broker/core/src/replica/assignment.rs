//! What the metadata image says about one partition, as a replica needs it: a value of its own, so that a replica
//! never holds on to an image.

use std::collections::BTreeMap;
use std::sync::Arc;

use ids::{BrokerEpoch, BrokerId, PartitionId};
use metadata::image::{Image, Partition};
use metadata::record::ConfigResource;

/// The configuration key of [`MinIsr`].
const MIN_ISR_CONFIG: &str = "min.insync.replicas";

/// `min.insync.replicas` as configured; the effective minimum is never above the number of replicas (F-35).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct MinIsr(pub usize);

/// Whether a broker may be in the in-sync set of a partition, as its registration says (R1.34).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IsrEligibility {
    /// Unfenced, and not about to leave.
    Active,
    /// Not trusted.
    Fenced,
    /// In controlled shutdown.
    ShuttingDown,
    /// Trusted, but the directory of its replica failed.
    DirectoryFailed,
}

/// The registration of a broker that holds a replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplicaRegistration {
    /// Its incarnation.
    pub epoch: BrokerEpoch,
    /// Whether it may be in sync.
    pub eligibility: IsrEligibility,
}

/// One partition as the image has it, from the view of one of its replicas.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicaAssignment {
    /// Which partition.
    pub partition: PartitionId,
    /// Which broker looks at it. One of `state.replicas`.
    pub me: BrokerId,
    /// The partition's state.
    pub state: Arc<Partition>,
    /// Effective minimum: at least 1, at most the number of replicas (F-35).
    pub min_isr: MinIsr,
    /// Registrations of its replicas, `me` included; a broker that is not registered is missing.
    pub registrations: BTreeMap<BrokerId, ReplicaRegistration>,
}

impl ReplicaAssignment {
    /// What `image` says about `partition` for `me`: nothing if there is no such partition, or `me` holds no replica of
    /// it. `configured` counts where neither the topic nor a broker resource sets the minimum.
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
        Some(Self {
            partition,
            me,
            state: Arc::clone(state),
            min_isr: effective_min_isr(
                min,
                state.replicas.len().saturating_sub(state.adding_replicas.len()),
            ),
            registrations: registrations.collect(),
        })
    }

    /// Whether `me` leads.
    #[must_use]
    pub fn is_local_leader(&self) -> bool {
        self.state.leader == Some(self.me)
    }
}

/// The minimum that can be met at all: as configured, but never more than there are replicas (F-35). Those that a
/// reassignment adds are not counted, or writes would stop until they are copied.
fn effective_min_isr(configured: MinIsr, replicas: usize) -> MinIsr {
    MinIsr(configured.0.min(replicas).max(1))
}

/// The registration of a broker as a peer of its replica of `partition` sees it.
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

/// `min.insync.replicas` of a topic: its own value, else the broker's, else the cluster's, else `configured` (F-36).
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
    // What cannot be a number was never accepted by the controller; a lower layer then answers.
    values
        .filter_map(|text| text.trim().parse().ok())
        .next()
        .map_or(configured, MinIsr)
}
