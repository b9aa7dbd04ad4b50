//! Notifies the coordinator lanes of leadership changes on the internal topics and of deleted topics.
//!
//! This module must not report a leadership before the storage layer has applied it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use broker_coordinator::event::{CoordinatorServices, Event};
use broker_state::Node;
use coordinator_core::{CoordinatorChange, CoordinatorContexts};
use ids::{LeaderEpoch, PartitionId, TopicId};
use metadata::delta::Delta;
use metadata::image::Image;

/// Follows the metadata until the node stops.
pub fn start(node: &Arc<Node>, services: Arc<dyn CoordinatorServices>) {
    task::detach(run(Arc::clone(node), services));
}

async fn run(node: Arc<Node>, services: Arc<dyn CoordinatorServices>) {
    let mut visible = node.applied_offset();
    let mut before: Arc<Image> = Arc::default();
    let mut contexts = CoordinatorContexts::default();
    loop {
        let image = Arc::clone(&node.published.load().image);
        reconcile(&node, &services, &image, &mut contexts);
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

fn reconcile(
    node: &Node,
    services: &Arc<dyn CoordinatorServices>,
    image: &Arc<Image>,
    contexts: &mut CoordinatorContexts,
) {
    let mut found = BTreeMap::new();
    let leads = |id: PartitionId, epoch: LeaderEpoch| {
        let handle = node
            .partitions
            .get(id)
            .filter(|handle| coordinator_core::is_leader_in_epoch(&handle.snapshot.load().view, epoch));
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
                            services: Arc::clone(services),
                        },
                    );
                }
            }
        }
    }
}
