//! The state of the observer of one broker process.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use broker_state::Node;
use ids::{IncarnationId, LeaderEpoch, Offset, PartitionId};
use metadata::image::Image;
use parking_lot::Mutex;
use transactions_core::{TransactionalId, TxnMarker};

use super::stored_members::StoredMembers;
use crate::plan::Plan;
use crate::ports::Ports;
use crate::segment_files::SegmentFiles;

/// The observer of one broker process. Its clones share their state.
#[derive(Clone)]
pub struct Watcher {
    pub(super) ports: Ports,
    pub(super) plan: Arc<Plan>,
    /// The ID with which the process registers.
    pub(super) registered: IncarnationId,
    pub(super) files: SegmentFiles,
    node: Weak<Node>,
    pub(super) state: Arc<Mutex<WatchState>>,
}

#[derive(Default)]
pub(super) struct WatchState {
    pub replicas: BTreeMap<PartitionId, WatchedReplica>,
    /// The members according to the part of a log that a coordinator has replayed so far.
    pub replayed_members: BTreeMap<(PartitionId, LeaderEpoch), StoredMembers>,
    /// This outlives a coordinator, because a queued write can reach the log after its resignation.
    pub stored_members: BTreeMap<PartitionId, StoredMembers>,
    /// The leader epoch in which each coordinator last acted.
    pub coordinator_epochs: BTreeMap<PartitionId, LeaderEpoch>,
    pub last_sent_markers: BTreeMap<TransactionalId, TxnMarker>,
}

/// What the checkers know about a local replica.
pub(super) struct WatchedReplica {
    pub topic: String,
    /// The checkers follow the log start offset, because the run tiers the topic, makes it diskless or deletes from it.
    pub is_trimmed: bool,
    /// The run compacts the topic. An adoption after a rollback can end that by turning tiering on.
    pub is_compacted: bool,
    /// Everything below this offset has been reported.
    pub observed_below: Offset,
    pub isr_size: usize,
    pub has_gap: bool,
    /// The log start offset and the local start.
    pub starts: Option<(Offset, Offset)>,
}

impl Watcher {
    /// Creates the observer of a node.
    #[must_use]
    pub(crate) fn new(ports: Ports, plan: Arc<Plan>, node: &Arc<Node>, files: &SegmentFiles) -> Self {
        Self {
            ports,
            plan,
            registered: node.incarnation,
            files: files.clone(),
            node: Arc::downgrade(node),
            state: Arc::default(),
        }
    }

    pub(super) fn node(&self) -> Arc<Node> {
        self.node.upgrade().expect("only a running node has events")
    }

    pub(super) fn image(&self) -> Arc<Image> {
        Arc::clone(&self.node().published.load().image)
    }

    pub(super) fn is_trimmed(&self, partition: PartitionId) -> bool {
        self.state
            .lock()
            .replicas
            .get(&partition)
            .is_some_and(|watched| watched.is_trimmed)
    }
}
