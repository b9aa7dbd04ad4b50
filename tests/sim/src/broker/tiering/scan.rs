//! Reads the remote part of a diskless log for a coordinator that loads its state.

use std::ops::Range;
use std::sync::Arc;

use ids::{Moment, Offset, PartitionId};
use metadata::image::Image;
use remote_log::{RemoteError, RemoteRead, RemoteReader};
use wire::batch::{Batch, Batches};

use super::state::Tiering;

/// A read of one version of a remote log.
pub struct RemoteScan {
    pub image: Arc<Image>,
    /// The offsets that are not read yet.
    pub offsets: Range<Offset>,
    pub batches: Vec<Batch>,
}

/// The state of a scan.
pub enum ScanProgress {
    Finished,
    Downloading,
    /// The load must start again with a newer image.
    Failed,
}

impl Tiering {
    /// Reads as far as the cache allows.
    pub fn continue_scan(&mut self, id: PartitionId, scan: &mut RemoteScan, now: Moment) -> ScanProgress {
        let (log, offsets) = (scan.image.remote.log(id), &mut scan.offsets);
        while offsets.start < offsets.end {
            if log.start.max(log.end) < offsets.end {
                return ScanProgress::Failed;
            }
            let mut reader = RemoteReader::new(&mut self.cache, &scan.image, id, now);
            offsets.start = match reader.read(offsets.start, u32::MAX) {
                Ok(RemoteRead::Batches(read)) => {
                    // The copy lets the cache free its block.
                    let batches = Batches::new(read.buffer.0.to_vec().into()).map_while(Result::ok);
                    scan.batches
                        .extend(batches.filter(|it| it.header.base_offset < offsets.end.0));
                    read.end
                }
                Ok(RemoteRead::ContinuesLocally(end)) => end,
                Ok(RemoteRead::Deleted) => log.start,
                Err(RemoteError::Pending) => return ScanProgress::Downloading,
                Err(RemoteError::Unreadable(_)) => return ScanProgress::Failed,
            };
        }
        ScanProgress::Finished
    }
}
