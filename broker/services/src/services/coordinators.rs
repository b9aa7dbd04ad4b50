//! Notifies the coordinator lanes of leadership changes on the internal topics and of deleted topics.
//!
//! This module must not report a leadership before the storage layer has applied it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use broker_node::coordinator::event::{
    CoordinatorHandle, CoordinatorReport, CoordinatorServices, Event, RemoteRuns,
};
use broker_node::metrics::damaged_records::DamagedRecords;
use broker_node::node::Node;
use broker_partitions::partition_handle::PartitionHandle;
use config::{SkipOffsets, keys};
use coordinators::coordinator::{self, CoordinatorChange, CoordinatorContexts};
use coordinators::group::ShareStateJob;
use coordinators::transaction::MarkerRequest;
use ids::{LeaderEpoch, PartitionId, ProducerId, TopicId};
use metadata::delta::Delta;
use metadata::image::Image;

use crate::remote_log::scan;
use crate::share::registry::ShareRegistry;
use crate::share::state_client;
use crate::transactions::markers;

/// Implements [`CoordinatorServices`] on the node.
struct NodeServices {
    node: Arc<Node>,
    share: Arc<ShareRegistry>,
}

impl CoordinatorServices for NodeServices {
    fn image(&self) -> Arc<Image> {
        Arc::clone(&self.node.published.load().image)
    }

    fn scan_remote(&self, handle: Arc<PartitionHandle>, offsets: std::ops::Range<ids::Offset>) -> RemoteRuns {
        scan::remote_runs(self.share.remote.clone(), handle, offsets)
    }

    fn skip_offsets(&self) -> SkipOffsets {
        // An older controller stores the value without checking it.
        let text = self
            .node
            .dynamic_config(&self.image(), keys::COORDINATOR_LOAD_SKIP_OFFSETS);
        SkipOffsets::parse(&text.unwrap_or_default()).unwrap_or_default()
    }

    fn damaged_records(&self) -> &DamagedRecords {
        &self.node.health.damaged_records
    }

    fn next_producer_id(&self) -> Option<ProducerId> {
        self.node
            .producer_ids
            .take(&self.node.published.load().image)
            .ok()
    }

    fn send_markers(&self, marker_request: MarkerRequest, coordinator_handle: CoordinatorHandle) {
        markers::send(&self.node, marker_request, &coordinator_handle);
    }

    fn change_share_state(&self, job: ShareStateJob, coordinator_handle: CoordinatorHandle) {
        let share = Arc::clone(&self.share);
        task::detach(async move {
            let result = state_client::run_job(&share, job).await;
            coordinator_handle.report(CoordinatorReport::ShareStateChanged(result));
        });
    }
}

/// Follows the metadata until the node stops.
pub async fn run(node: Arc<Node>, share: Arc<ShareRegistry>) {
    let services = Arc::new(NodeServices {
        node: Arc::clone(&node),
        share,
    });
    let mut visible = node.applied_offset();
    let mut before: Arc<Image> = Arc::default();
    let mut contexts = CoordinatorContexts::default();
    loop {
        let image = Arc::clone(&node.published.load().image);
        reconcile(&services, &image, &mut contexts);
        if !Arc::ptr_eq(&before, &image) {
            let delta = Delta::between(&before, &image);
            let deleted: BTreeSet<TopicId> = delta.topics_deleted.keys().copied().collect();
            if !deleted.is_empty() {
                let deleted = Arc::new(deleted);
                node.coordinators
                    .broadcast(|| Event::TopicsDeleted(Arc::clone(&deleted)));
            }
            before = image;
        }
        tokio::select! {
            biased;
            // The sender lives in the node.
            _ = visible.changed() => {}
            () = node.wal.taken_over.notified() => {}
        }
    }
}

fn reconcile(services: &Arc<NodeServices>, image: &Arc<Image>, contexts: &mut CoordinatorContexts) {
    let node = &services.node;
    let mut found = BTreeMap::new();
    let leads = |id: PartitionId, epoch: LeaderEpoch| {
        let handle = node
            .partitions
            .get(id)
            .filter(|handle| coordinator::is_leader_in_epoch(&handle.snapshot.load().view, epoch));
        handle.is_some_and(|handle| found.insert(id, handle).is_none())
    };
    for change in contexts.apply_image(image, node.id, leads) {
        match change {
            CoordinatorChange::Resign(id) => node.coordinators.send(id, Event::Resigned(id)),
            CoordinatorChange::Elect(kind, id, leader_epoch) => {
                if let Some(handle) = found.remove(&id) {
                    node.coordinators.send(
                        id,
                        Event::Elected {
                            kind,
                            leader_epoch,
                            handle,
                            image: Arc::clone(image),
                            services: Arc::<NodeServices>::clone(services),
                        },
                    );
                }
            }
        }
    }
}
