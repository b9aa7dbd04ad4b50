//! Starts and stops the tasks of each mirror, as the metadata changes.

use std::collections::BTreeMap;
use std::sync::Arc;

use broker_node::node::Node;
use ids::MetadataOffset;
use metadata::mirror::MirrorState;
use task::TaskGuard;
use tracing::info;

use super::state::{RunningMirror, RunningMirrors};
use super::{router, sync};
use crate::remote_log::RemoteStorage;

/// Runs until it is cancelled.
pub async fn run(node: Arc<Node>, remote: Option<Arc<RemoteStorage>>, mirrors: Arc<RunningMirrors>) {
    let mut tasks: BTreeMap<String, [TaskGuard; 2]> = BTreeMap::new();
    let mut seen = MetadataOffset(0);
    loop {
        node.wait_for_next_image(seen).await;
        let image = Arc::clone(&node.published.load().image);
        seen = image.next_offset;
        if !image.mirrors.by_name.is_empty() {
            node.producer_ids.on_image(&image);
        }
        let mut running = mirrors.lock();
        running.retain(|name, started| image.mirrors.by_name.get(name) == Some(&started.mirror));
        tasks.retain(|name, _| running.contains_key(name));
        for (name, mirror) in &image.mirrors.by_name {
            if mirror.state == MirrorState::Running && !running.contains_key(name) {
                info!(mirror = name, source = mirror.settings.bootstrap(), "mirroring");
                let started = Arc::new(RunningMirror::new(
                    name,
                    mirror,
                    Arc::clone(&node.connector),
                    remote.clone(),
                ));
                tasks.insert(name.clone(), start(&node, &started));
                running.insert(name.clone(), started);
            }
        }
    }
}

fn start(node: &Arc<Node>, mirror: &Arc<RunningMirror>) -> [TaskGuard; 2] {
    [
        task::spawn_guarded(router::run(Arc::clone(node), Arc::clone(mirror))),
        task::spawn_guarded(sync::run(Arc::clone(node), Arc::clone(mirror))),
    ]
}
