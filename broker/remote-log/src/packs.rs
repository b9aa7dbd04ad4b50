//! Uploads the packs of [`remote_log::PackQueue`].

use std::sync::Arc;

use ids::Moment;
use parking_lot::Mutex;
use remote_log::format::PackItem;
use remote_log::{Outcome, PackQueue, RemoteSettings};
use task::sleep_or_pending;
use tokio::sync::{Notify, oneshot};

use super::remote_storage::RemoteStorage;

/// The items that wait for this broker's next pack.
pub(super) struct Packer {
    queue: Mutex<PackQueue<oneshot::Sender<Outcome>>>,
    queued: Notify,
}

impl Packer {
    /// Creates an empty queue.
    pub fn new(settings: RemoteSettings) -> Self {
        Self {
            queue: Mutex::new(PackQueue::new(settings)),
            queued: Notify::new(),
        }
    }

    /// Uploads an item together with those of other partitions.
    pub async fn pack(&self, item: PackItem, now: Moment) -> Outcome {
        let (sender, outcome) = oneshot::channel();
        self.queue.lock().push(item, sender, now);
        self.queued.notify_one();
        outcome.await.unwrap_or(Outcome::Failed)
    }

    /// Starts the upload of each pack when it is due, until it is cancelled.
    pub async fn run(&self, remote: &Arc<RemoteStorage>) {
        let node = &remote.node;
        loop {
            while let Some((request, senders)) =
                self.queue.lock().take_due(node.now(), || node.entropy.next_u64())
            {
                let storage = Arc::clone(remote);
                remote.detach(async move {
                    if storage.client.send(&request).await != Outcome::Done {
                        return;
                    }
                    for (sender, position) in senders {
                        // The partition may have another leader by now.
                        let _ = sender.send(Outcome::Packed(position));
                    }
                });
            }
            let wait = self.queue.lock().due_at().map(|due| due.since(node.now()));
            tokio::select! {
                biased;
                () = sleep_or_pending(wait) => {}
                () = self.queued.notified() => {}
            }
        }
    }
}
