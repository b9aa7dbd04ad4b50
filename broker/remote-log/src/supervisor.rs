//! Runs one task for each tiered partition that this broker leads, and the broker-wide tasks.

use std::collections::BTreeMap;
use std::sync::Arc;

use broker_state::Node;
use ids::{LeaderEpoch, PartitionId};
use metadata::image::Image;
use metadata::record::ConfigResource;
use remote_log::LeaderTask;
use task::TaskGuard;

use super::commits::Committer;
use super::packs::Packer;
use super::remote_storage::RemoteStorage;
use super::{collector, leader, wal};

/// Runs until it is cancelled.
pub fn start(remote: &Arc<RemoteStorage>) -> TaskGuard {
    task::spawn_guarded(run(Arc::clone(remote)))
}

async fn run(remote: Arc<RemoteStorage>) {
    let committer = Arc::new(Committer::default());
    let _collector = remote.spawn_guarded(collector::run(Arc::clone(&remote), Arc::clone(&committer)));
    let _wal = remote.spawn_guarded(wal::run(Arc::clone(&remote), Arc::clone(&committer)));
    let packer = Arc::new(Packer::new(remote.settings));
    tokio::join!(
        committer.run(&remote.node),
        packer.run(&remote),
        follow_metadata(&remote, &committer, &packer)
    );
}

async fn follow_metadata(remote: &Arc<RemoteStorage>, committer: &Arc<Committer>, packer: &Arc<Packer>) {
    let node = &remote.node;
    let mut leaders: BTreeMap<(PartitionId, LeaderEpoch), TaskGuard> = BTreeMap::new();
    let mut before = Arc::<Image>::default();
    loop {
        node.wait_for_next_image(before.next_offset).await;
        let image = Arc::clone(&node.published.load().image);
        let is_reconfigured = !before.configs.ptr_eq(&image.configs);
        if is_reconfigured {
            let overrides = |resource| image.configs.get(&resource).map(|values| &**values);
            let broker = overrides(ConfigResource::Broker(node.id));
            let cluster = overrides(ConfigResource::ClusterDefault);
            remote
                .limits
                .configure(&node.config, &broker, &cluster, node.now());
        }
        if is_reconfigured || !before.topics.ptr_eq(&image.topics) || before.features != image.features {
            let mut previous = std::mem::take(&mut leaders);
            for leadership in leaderships(node, &image) {
                let start = || {
                    remote.spawn_guarded(leader::run(
                        Arc::clone(remote),
                        Arc::clone(committer),
                        Arc::clone(packer),
                        leadership,
                    ))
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
