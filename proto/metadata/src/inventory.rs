//! What a broker has, for the recovery from a metadata rollback.

use ids::BrokerId;

use crate::image::Image;
use crate::rollback::{BrokerLineage, StoredLogs};

/// The logs and the metadata that one broker has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Inventory {
    pub broker: BrokerId,
    pub lineage: BrokerLineage,
    pub logs: StoredLogs,
    /// The broker's metadata without its secrets. A broker that has restarted since the rollback has none.
    pub image: Option<Image>,
}
