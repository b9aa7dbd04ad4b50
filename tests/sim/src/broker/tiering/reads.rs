//! Reads below a replica's local start, for consumers and for the share group.

use std::ops::Range;

use broker_core::offsets::HighWatermark;
use broker_core::share::LogBatches;
use bytes::Bytes;
use ids::{Offset, PartitionId};
use partition_log::FirstBatch;
use remote_log::{RemoteError, RemoteRead, RemoteReader};

use crate::broker::Broker;
use crate::broker::share_state::list_remote_batches;
use crate::coverage::Mark;
use crate::message::{ClientError, FetchedData};
use crate::node::{Output, SimTime};

/// Smaller than the larger downloads, so that a block serves several reads.
const READ_BYTES_MAX: u32 = 500;

impl Broker {
    pub(super) fn remote_reader(&mut self, at: SimTime, partition: PartitionId) -> RemoteReader<'_> {
        let now = self.now(at);
        RemoteReader::new(&mut self.tiering.cache, self.loader.published(), partition, now)
    }

    fn read_remote(
        &mut self,
        at: SimTime,
        partition: PartitionId,
        from: Offset,
    ) -> Result<RemoteRead, RemoteError> {
        let mut read = self.remote_reader(at, partition).read(from, READ_BYTES_MAX)?;
        if let RemoteRead::Batches(batches) = &mut read
            && !matches!(
                batches.add_unflushed_aborts(&self.partitions[&partition].log.view()),
                Ok(true)
            )
        {
            return Err(RemoteError::Pending);
        }
        Ok(read)
    }

    /// The response is empty while a download is pending.
    pub(in crate::broker) fn fetch_remote(
        &mut self,
        at: SimTime,
        partition: PartitionId,
        offsets: Range<Offset>,
        out: &mut Vec<Output>,
    ) -> Result<FetchedData, ClientError> {
        let high_watermark = HighWatermark(self.partitions[&partition].log.bounds().high_watermark);
        let mut fetched = FetchedData {
            batches: Bytes::new(),
            aborted: Vec::new(),
            high_watermark,
        };
        match self.read_remote(at, partition, offsets.start) {
            Ok(RemoteRead::Batches(remote)) => {
                if let Some((slice, end)) =
                    remote
                        .buffer
                        .read(offsets.end, READ_BYTES_MAX, FirstBatch::Always)
                {
                    fetched.batches = slice.read().expect("the batches are in memory").into();
                    fetched.aborted = remote.aborted_transactions(offsets.start..end);
                    out.push(Output::Mark(if fetched.aborted.is_empty() {
                        Mark::RemoteRead
                    } else {
                        Mark::RemoteAbortRead
                    }));
                }
            }
            Ok(RemoteRead::Deleted) => {
                return Err(ClientError::OffsetOutOfRange {
                    log_start: self.image().remote.log(partition).start,
                });
            }
            Ok(RemoteRead::ContinuesLocally(_)) => {
                self.alarm(format!("the remote log of {partition} lacks {offsets:?}"), out)
            }
            Err(RemoteError::Pending) => {}
            Err(RemoteError::Unreadable(_)) => return Err(ClientError::Retriable("the object store")),
        }
        Ok(fetched)
    }

    /// Returns `None` until the cache has the batches.
    pub(in crate::broker) fn list_remote(
        &mut self,
        at: SimTime,
        partition: PartitionId,
        offsets: Range<Offset>,
        offsets_max: i64,
    ) -> Option<LogBatches> {
        match self.read_remote(at, partition, offsets.start).ok()? {
            RemoteRead::Batches(remote) => Some(list_remote_batches(
                &remote.buffer,
                &remote.aborted(),
                offsets,
                offsets_max,
            )),
            RemoteRead::Deleted | RemoteRead::ContinuesLocally(_) => None,
        }
    }
}
