//! A broker's logs across both tiers.

use std::sync::Arc;

use broker_partitions::partition_handle::PartitionHandle;
use broker_state::Node;

use crate::reads::TieredLog;
use crate::remote_storage::RemoteStorage;

/// The node with its local logs, and its object store.
pub struct Storage {
    pub node: Arc<Node>,
    /// `None` unless tiered storage is enabled.
    pub remote: Option<Arc<RemoteStorage>>,
}

impl Storage {
    /// Returns both tiers of a replica's log.
    pub fn tiered_log<'a>(&'a self, handle: &'a Arc<PartitionHandle>) -> TieredLog<'a> {
        TieredLog {
            remote: self.remote.as_ref(),
            handle,
        }
    }
}
