//! Which partitions of the internal topics this broker leads, and which topics are no more: told to the lanes.
//!
//! Must not: tell of a leadership before the storage has taken it up.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use broker_core::coordinator::{self, CoordinatorChange, CoordinatorContexts};
use broker_core::transaction::MarkerRequest;
use ids::{LeaderEpoch, PartitionId, ProducerId, TopicId};
use metadata::delta::Delta;
use metadata::image::Image;

use super::event::{Event, Surroundings, WayBack};
use crate::node::Node;
use crate::transactions::markers;

/// The node, as posts see it.
struct Around(Arc<Node>);

impl Surroundings for Around {
    fn image(&self) -> Arc<Image> {
        Arc::clone(&self.0.published.load().image)
    }

    fn producer_id(&self) -> Option<ProducerId> {
        self.0.producer_ids.take().ok()
    }

    fn mark(&self, marking: MarkerRequest, back: WayBack) {
        markers::send(&self.0, marking, &back);
    }
}

/// Follows the metadata until the node stops.
pub async fn run(node: Arc<Node>) {
    let mut visible = node.visible();
    let mut before: Arc<Image> = Arc::default();
    let mut posts = CoordinatorContexts::default();
    loop {
        let image = Arc::clone(&node.published.load().image);
        reconcile(&node, &image, &mut posts);
        if !Arc::ptr_eq(&before, &image) {
            let delta = Delta::between(&before, &image);
            let gone: BTreeSet<TopicId> = delta.topics_deleted.keys().copied().collect();
            if !gone.is_empty() {
                let gone = Arc::new(gone);
                node.coordinators
                    .send_all(|| Event::TopicsDeleted(Arc::clone(&gone)));
            }
            before = image;
        }
        // The sender lives in the node.
        if visible.changed().await.is_err() {
            return;
        }
    }
}

fn reconcile(node: &Arc<Node>, image: &Arc<Image>, posts: &mut CoordinatorContexts) {
    let mut found = BTreeMap::new();
    let leads = |id: PartitionId, epoch: LeaderEpoch| {
        let hosted = node
            .partitions
            .get(id)
            .filter(|hosted| coordinator::is_leader_in_epoch(&hosted.seen.load().view, epoch));
        hosted.is_some_and(|hosted| found.insert(id, hosted).is_none())
    };
    for change in posts.apply_image(image, node.id, leads) {
        match change {
            CoordinatorChange::Resign(id) => node.coordinators.send(id, Event::Leave(id)),
            CoordinatorChange::Elect(kind, id, under) => {
                if let Some(hosted) = found.remove(&id) {
                    let (image, around) = (Arc::clone(image), Arc::new(Around(Arc::clone(node))));
                    node.coordinators.send(
                        id,
                        Event::Lead {
                            kind,
                            under,
                            hosted,
                            image,
                            around,
                        },
                    );
                }
            }
        }
    }
}
