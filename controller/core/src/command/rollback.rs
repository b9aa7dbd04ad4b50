//! Commands that recover from a metadata rollback.

use std::collections::BTreeSet;

use metadata::inventory::Inventory;
use metadata::rollback::{BrokerLineage, StoredLogs};

use super::brokers::RegisterBroker;

/// A registration, with the logs that the broker brings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RejoinBroker {
    pub registration: RegisterBroker,
    pub lineage: BrokerLineage,
    /// Every log, recovered and closed.
    pub logs: StoredLogs,
}

/// An operator's decision to continue from the rolled-back metadata.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AcceptRollback {
    pub inventories: Vec<Inventory>,
    pub policy: AdoptionPolicy,
}

/// The topics to add to the metadata.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AdoptionPolicy {
    /// Adopt the topics that the brokers served in the lost history.
    pub adopts_served: bool,
    /// The names of topics to adopt from logs that were renamed and kept.
    pub set_aside: BTreeSet<String>,
}

/// An operator's acknowledgement of losses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AcknowledgeLosses {
    /// Each is TOPIC-NUMBER or `metadata`. If there are none, all losses are meant.
    pub names: BTreeSet<String>,
    /// The end of the metadata that the operator has seen.
    pub seen_end: ids::MetadataOffset,
}
