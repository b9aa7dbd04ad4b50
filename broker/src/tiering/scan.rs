//! Reads the remote part of a log for a coordinator that loads its state.

use std::ops::Range;
use std::sync::Arc;

use broker_storage::partition_handle::PartitionHandle;
use bytes::Bytes;
use ids::Offset;
use metadata::image::Image;
use remote_log::{RemoteError, RemoteRead, RemoteReader};

use super::reads::RECHECK_INTERVAL;
use crate::node::Node;

/// An iterator over runs of batches, which blocks during downloads. It reads one version of the remote log, because a
/// compaction could otherwise remove the tombstone of a value that it has seen. The last run may exceed the offsets.
pub struct RemoteScan {
    node: Arc<Node>,
    handle: Arc<PartitionHandle>,
    image: Arc<Image>,
    offsets: Range<Offset>,
}

impl RemoteScan {
    /// Starts a scan of the current version.
    pub fn new(node: Arc<Node>, handle: Arc<PartitionHandle>, offsets: Range<Offset>) -> Self {
        Self {
            image: Arc::clone(&node.published.load().image),
            node,
            handle,
            offsets,
        }
    }

    async fn read(&mut self) -> Result<Bytes, String> {
        let Self {
            node,
            handle,
            image,
            offsets,
        } = self;
        let (remote, log) = (
            node.remote.as_ref().ok_or("the broker has no object store")?,
            image.remote.log(handle.id),
        );
        while handle.is_leader() && offsets.end <= log.start.max(log.end) {
            let changed = handle.remote.changed.notified();
            let read = remote.with_cache(handle, |cache| {
                RemoteReader::new(cache, image, handle.id, node.now()).read(offsets.start, u32::MAX)
            });
            let (batches, next) = match read {
                Ok(RemoteRead::Batches(read)) => (read.buffer.0, read.end),
                Ok(RemoteRead::ContinuesLocally(end)) => (Bytes::new(), end),
                Ok(RemoteRead::Deleted) => (Bytes::new(), log.start),
                Err(RemoteError::Unreadable(object)) => return Err(object.to_string()),
                Err(RemoteError::Pending) => {
                    let _ = task::timeout(RECHECK_INTERVAL, changed).await;
                    continue;
                }
            };
            offsets.start = next;
            return Ok(batches);
        }
        Err("the partition's metadata has changed".to_owned())
    }
}

impl Iterator for RemoteScan {
    type Item = Result<Bytes, String>;

    fn next(&mut self) -> Option<Self::Item> {
        (!self.offsets.is_empty()).then(|| tokio::runtime::Handle::current().block_on(self.read()))
    }
}
