//! Sends the commits of [`remote_log::CommitQueue`] to the controller.

use std::time::Duration;

use broker_controller_client::forwarding;
use broker_state::Node;
use grpc::v1;
use metadata::remote_log::RemoteChange;
use parking_lot::Mutex;
use remote_log::{CommitQueue, Outcome};
use task::sleep_or_pending;
use tokio::sync::{Notify, oneshot};
use tracing::info;

const COMMIT_TIMEOUT: Duration = Duration::from_secs(10);

/// The queue of this broker's commits.
#[derive(Default)]
pub(super) struct Committer {
    queue: Mutex<CommitQueue<oneshot::Sender<Outcome>>>,
    queued: Notify,
}

impl Committer {
    /// Commits a change together with those of other partitions.
    pub async fn commit(&self, change: RemoteChange) -> Outcome {
        let (sender, outcome) = oneshot::channel();
        self.enqueue([(change, sender)]);
        outcome.await.unwrap_or(Outcome::Failed)
    }

    /// Adds changes in one step, so that no commit starts between them. A sender is dropped if its outcome is unknown.
    pub fn enqueue(&self, changes: impl IntoIterator<Item = (RemoteChange, oneshot::Sender<Outcome>)>) {
        let mut queue = self.queue.lock();
        for (change, sender) in changes {
            queue.push(change, sender);
            self.queued.notify_one();
        }
    }

    /// See [`CommitQueue::set_hurried`].
    pub fn set_hurried(&self, is_hurried: bool) {
        if self.queue.lock().set_hurried(is_hurried) {
            self.queued.notify_one();
        }
    }

    /// Sends one commit at a time, until it is cancelled.
    pub async fn run(&self, node: &Node) {
        loop {
            let wait = self.queue.lock().due_at().map(|due| due.since(node.now()));
            tokio::select! {
                biased;
                () = sleep_or_pending(wait) => {}
                () = self.queued.notified() => {}
            }
            let Some((changes, senders)) = self.queue.lock().take_due(node.now()) else {
                continue;
            };
            for (sender, is_accepted) in senders
                .into_iter()
                .zip(send(node, &changes).await.unwrap_or_default())
            {
                // The partition may have another leader by now.
                let _ = sender.send(if is_accepted {
                    Outcome::Done
                } else {
                    Outcome::Rejected
                });
            }
        }
    }
}

/// Returns whether each change was accepted, or `None` if that is unknown.
async fn send(node: &Node, changes: &[RemoteChange]) -> Option<Vec<bool>> {
    let request = v1::CommitRemoteRequest {
        broker: node.id.0,
        broker_epoch: node.epoch()?.0,
        changes: changes.iter().map(RemoteChange::encode).collect(),
        lineage: node.controllers.current_lineage(),
    };
    node.metrics.remote_commits.inc();
    let reply = forwarding::forward(&node.controllers, request, COMMIT_TIMEOUT)
        .await
        .ok()?;
    let Some(refusal) = reply.refusal else {
        return Some(reply.accepted);
    };
    info!(why = %refusal.message, "the controller did not commit the changes to remote logs");
    (refusal.kind() != v1::RefusalKind::Unavailable).then(|| vec![false; changes.len()])
}
