//! Starts and stops the tasks of each mirror, as the metadata changes.

use std::collections::BTreeMap;
use std::sync::Arc;

use ids::MetadataOffset;
use metadata::mirror::MirrorState;
use task::OwnedTask;
use tracing::info;

use super::state::RunningMirror;
use super::{router, sync};
use crate::node::Node;

/// Runs until it is cancelled.
pub async fn run(node: Arc<Node>) {
    let mut tasks: BTreeMap<String, [OwnedTask; 2]> = BTreeMap::new();
    let mut seen = MetadataOffset(0);
    loop {
        node.wait_for_next_image(seen).await;
        let image = Arc::clone(&node.published.load().image);
        seen = image.next_offset;
        if !image.mirrors.by_name.is_empty() {
            node.producer_ids.on_image(&image);
        }
        let mut running = node.mirrors.lock();
        running.retain(|name, it| image.mirrors.by_name.get(name) == Some(&it.mirror));
        tasks.retain(|name, _| running.contains_key(name));
        for (name, mirror) in &image.mirrors.by_name {
            if mirror.state == MirrorState::Running && !running.contains_key(name) {
                info!(mirror = name, source = mirror.settings.bootstrap(), "mirroring");
                let started = Arc::new(RunningMirror::new(name, mirror, Arc::clone(&node.clock)));
                tasks.insert(name.clone(), start(&node, &started));
                running.insert(name.clone(), started);
            }
        }
    }
}

fn start(node: &Arc<Node>, mirror: &Arc<RunningMirror>) -> [OwnedTask; 2] {
    [
        OwnedTask(task::spawn(router::run(Arc::clone(node), Arc::clone(mirror)))),
        OwnedTask(task::spawn(sync::run(Arc::clone(node), Arc::clone(mirror)))),
    ]
}
