//! Reads the remote part of a log for a coordinator that loads its state.

use std::ops::Range;
use std::sync::Arc;

use broker_partitions::partition_handle::PartitionHandle;
use bytes::Bytes;
use futures::stream::{self, BoxStream, StreamExt as _};
use ids::Offset;
use metadata::image::Image;
use remote_log::{RemoteError, RemoteRead, RemoteReader};

use super::reads::RECHECK_INTERVAL;
use super::remote_storage::RemoteStorage;

/// Returns the runs of batches at these offsets. The last run may exceed them.
pub fn remote_runs(
    remote: Option<Arc<RemoteStorage>>,
    handle: Arc<PartitionHandle>,
    offsets: Range<Offset>,
) -> BoxStream<'static, Result<Bytes, String>> {
    if offsets.is_empty() {
        return stream::empty().boxed();
    }
    let Some(remote) = remote else {
        return stream::iter([Err("the broker has no object store".to_owned())]).boxed();
    };
    let image = Arc::clone(&remote.node.published.load().image);
    let scan = RemoteScan {
        remote,
        handle,
        image,
        offsets,
    };
    let next_run = |mut scan: RemoteScan| async move {
        if scan.offsets.is_empty() {
            return None;
        }
        Some((scan.read().await, scan))
    };
    stream::unfold(scan, next_run).boxed()
}

/// A scan reads one version of the remote log, because a compaction could otherwise remove the tombstone of a value that it
/// has seen.
struct RemoteScan {
    remote: Arc<RemoteStorage>,
    handle: Arc<PartitionHandle>,
    image: Arc<Image>,
    offsets: Range<Offset>,
}

impl RemoteScan {
    async fn read(&mut self) -> Result<Bytes, String> {
        let Self {
            remote,
            handle,
            image,
            offsets,
        } = self;
        let log = image.remote.log(handle.id);
        while handle.is_leader() && offsets.end <= log.start.max(log.end) {
            let changed = handle.remote.changed.notified();
            let read = remote.with_cache(|cache| {
                RemoteReader::new(cache, image, handle.id, remote.node.now()).read(offsets.start, u32::MAX)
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
