//! Reports logs that are not in their assigned directory to the controller (R3.81), until the metadata reflects it.

use std::sync::Arc;
use std::time::Duration;

use broker_controller_client::forwarding;
use broker_state::Node;
use grpc::v1;
use task::TaskGuard;
use tracing::debug;

const REPLICAS_PER_REQUEST: usize = 2_000;
const TIMEOUT: Duration = Duration::from_secs(5);
/// The retry backoff. A controller of an earlier release never accepts the request.
const RETRY_BACKOFF: Duration = Duration::from_secs(5);

/// Reports assignments for as long as the future is polled.
pub fn start(node: &Arc<Node>) -> TaskGuard {
    task::spawn_guarded(run(Arc::clone(node)))
}

async fn run(node: Arc<Node>) {
    loop {
        let misplaced = node.dirs.misplaced(&node.published.load().image, node.id);
        let epoch = if misplaced.is_empty() { None } else { node.epoch() };
        let Some(epoch) = epoch else {
            let _ = task::timeout(RETRY_BACKOFF, node.dirs.wait_for_misplaced()).await;
            continue;
        };
        let replicas = misplaced
            .into_iter()
            .take(REPLICAS_PER_REQUEST)
            .map(|(id, directory)| v1::ReplicaDirectory {
                topic_id: id.topic.to_string(),
                partition: id.index.0,
                directory: directory.to_string(),
            });
        let command = v1::AssignDirectoriesRequest {
            broker: node.id.0,
            broker_epoch: epoch.0,
            lineage: Some(node.lineage()),
            replicas: replicas.collect(),
        };
        match forwarding::forward(&node.controllers, command, TIMEOUT).await {
            Ok(reply) if reply.refusal.is_none() => {
                server::wait_until_applied(node.applied_offset(), reply.visible_at, TIMEOUT).await
            }
            response => {
                debug!(answer = ?response, "cannot report log directory assignments to the controller; retrying");
                task::sleep(RETRY_BACKOFF).await;
            }
        }
    }
}
