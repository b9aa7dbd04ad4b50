//! Starts and stops the tasks of each mirror, as the metadata changes.

use std::collections::BTreeMap;
use std::sync::Arc;

use broker_remote_log::Storage;
use broker_state::Node;
use broker_topics::auto_create::TopicCreator;
use ids::MetadataOffset;
use metadata::mirror::MirrorState;
use task::TaskGuard;
use tracing::info;

use super::state::{RunningMirror, RunningMirrors};
use super::{router, sync};

/// Starts the task.
pub fn start(storage: Arc<Storage>, creator: Arc<TopicCreator>, mirrors: Arc<RunningMirrors>) -> TaskGuard {
    task::spawn_guarded(run(storage, creator, mirrors))
}

async fn run(storage: Arc<Storage>, creator: Arc<TopicCreator>, mirrors: Arc<RunningMirrors>) {
    let node = &storage.node;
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
                    storage.remote.clone(),
                    Arc::clone(&creator),
                ));
                tasks.insert(name.clone(), start_mirror(node, &started));
                running.insert(name.clone(), started);
            }
        }
    }
}

fn start_mirror(node: &Arc<Node>, mirror: &Arc<RunningMirror>) -> [TaskGuard; 2] {
    [
        task::spawn_guarded(router::run(Arc::clone(node), Arc::clone(mirror))),
        task::spawn_guarded(sync::run(Arc::clone(node), Arc::clone(mirror))),
    ]
}
