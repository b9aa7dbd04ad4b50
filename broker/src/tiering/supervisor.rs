//! Runs one task for each tiered partition that this broker leads, and the broker-wide tasks.

use std::collections::HashMap;
use std::sync::Arc;

use ids::{LeaderEpoch, PartitionId};
use metadata::image::Image;
use metadata::record::ConfigResource;
use remote_log::LeaderTask;
use task::OwnedTask;

use super::commits::Committer;
use super::packs::Packer;
use super::{collector, leader, wal};
use crate::node::Node;
use crate::remote::RemoteStorage;

/// Runs until it is cancelled. Returns at once if the broker has no object store.
pub async fn run(node: Arc<Node>) {
    let Some(remote) = &node.remote else { return };
    let committer = Arc::new(Committer::default());
    let _collector = OwnedTask(remote.start_task(collector::run(
        Arc::clone(&node),
        Arc::clone(remote),
        Arc::clone(&committer),
    )));
    let _wal = OwnedTask(remote.start_task(wal::run(
        Arc::clone(&node),
        Arc::clone(remote),
        Arc::clone(&committer),
    )));
    let packer = Arc::new(Packer::new(remote.settings));
    tokio::join!(
        committer.run(&node),
        packer.run(&node, remote),
        follow_metadata(&node, remote, &committer, &packer)
    );
}

async fn follow_metadata(
    node: &Arc<Node>,
    remote: &Arc<RemoteStorage>,
    committer: &Arc<Committer>,
    packer: &Arc<Packer>,
) {
    let mut leaders: HashMap<(PartitionId, LeaderEpoch), OwnedTask> = HashMap::new();
    let mut before = Arc::<Image>::default();
    loop {
        node.wait_for_next_image(before.next_offset).await;
        let image = Arc::clone(&node.published.load().image);
        let is_reconfigured = !before.configs.ptr_eq(&image.configs);
        if is_reconfigured {
            let overrides = |resource| image.configs.get(&resource).map(|values| &**values);
            let (broker, cluster) = (
                overrides(ConfigResource::Broker(node.id)),
                overrides(ConfigResource::ClusterDefault),
            );
            remote
                .limits
                .configure(&node.config, &broker, &cluster, node.now());
        }
        if is_reconfigured || !before.topics.ptr_eq(&image.topics) || before.features != image.features {
            let mut previous = std::mem::take(&mut leaders);
            for leadership in leaderships(node, &image) {
                let start = || {
                    OwnedTask(remote.start_task(leader::run(
                        Arc::clone(node),
                        Arc::clone(remote),
                        Arc::clone(committer),
                        Arc::clone(packer),
                        leadership,
                    )))
                };
                leaders.insert(leadership, previous.remove(&leadership).unwrap_or_else(start));
            }
        }
        for handle in image
            .remote
            .changed_since(&before.remote)
            .filter_map(|id| node.partitions.get(id))
        {
            handle.remote.changed.notify_waiters();
        }
        before = image;
    }
}

fn leaderships(node: &Node, image: &Image) -> impl Iterator<Item = (PartitionId, LeaderEpoch)> {
    let tiered = image
        .lookup()
        .led_by(node.id)
        .filter(|id| LeaderTask::is_needed(image, *id));
    tiered.filter_map(|id| Some((id, image.partition(id)?.leader_epoch)))
}
