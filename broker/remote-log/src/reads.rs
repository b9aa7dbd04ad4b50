//! Reads of a log that may reach into its remote part.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use broker_partitions::error_codes;
use broker_partitions::metrics::RemoteCounter;
use broker_partitions::partition_handle::PartitionHandle;
use ids::Offset;
use local_log::{BatchBuffer, BatchList, ListLimits, TimestampedOffset};
use remote_log::{RemoteBatches, RemoteError, RemoteRead, RemoteReader};
use wire::ErrorCode;

use super::remote_storage::RemoteStorage;

/// A lookup that waits for memory in the cache is woken by nothing, so it is repeated at this interval.
pub const RECHECK_INTERVAL: Duration = Duration::from_millis(250);

/// The error of an outage in which remote records do not arrive.
pub const AWAITS_STORE: &str =
    "a read waits for the object store, or for remote.log.manager.fetch.max.bytes.per.second";

/// Both tiers of a local replica's log.
#[derive(Clone, Copy)]
pub struct TieredLog<'a> {
    /// `None` if the broker has no object store.
    pub remote: Option<&'a Arc<RemoteStorage>>,
    pub handle: &'a Arc<PartitionHandle>,
}

/// Batches of either tier.
pub struct TieredList {
    pub list: BatchList,
    /// Set if they are remote.
    pub remote: Option<RemoteBatches>,
}

impl TieredLog<'_> {
    /// Returns the offsets that only the object store has.
    pub fn remote_offsets(self) -> Range<Offset> {
        let local_start = self.handle.log.local_start();
        self.handle.log.bounds().log_start..local_start
    }

    /// Runs a lookup once. Returns `None` if it has to wait; the partition's fetches are woken when a download ends.
    fn try_lookup<T>(
        self,
        lookup: impl FnOnce(&mut RemoteReader<'_>) -> Result<T, RemoteError>,
    ) -> Result<Option<T>, ErrorCode> {
        let remote = self.remote.ok_or(error_codes::REMOTE_UNREADABLE)?;
        let image = &remote.node.published.load().image;
        match remote.with_cache(|cache| {
            lookup(&mut RemoteReader::new(
                cache,
                image,
                self.handle.id,
                remote.node.now(),
            ))
        }) {
            Ok(found) => Ok(Some(found)),
            Err(RemoteError::Pending) => Ok(None),
            Err(RemoteError::Unreadable(_)) => Err(error_codes::REMOTE_UNREADABLE),
        }
    }

    /// Repeats a lookup until it has a result. The caller sets the timeout.
    pub async fn wait_for<T>(
        self,
        lookup: impl Fn(&mut RemoteReader<'_>) -> Result<T, RemoteError>,
    ) -> Result<T, ErrorCode> {
        loop {
            let changed = self.handle.remote.changed.notified();
            if let Some(found) = self.try_lookup(&lookup)? {
                return Ok(found);
            }
            let _ = task::timeout(RECHECK_INTERVAL, changed).await;
        }
    }

    /// Reads remote batches. Returns `None` while they are being downloaded or the fetch quota is exceeded.
    pub fn read_remote(self, from: Offset, requested_bytes: u32) -> Result<Option<RemoteRead>, ErrorCode> {
        if self.remote.is_some_and(|remote| {
            !remote
                .limits
                .fetch_quota
                .throttle_time(remote.node.now())
                .is_zero()
        }) {
            return Ok(None);
        }
        let mut read = self.try_lookup(|reader| reader.read(from, requested_bytes))?;
        if let Some(RemoteRead::Batches(batches)) = &mut read
            && !batches
                .add_unflushed_aborts(&self.handle.log)
                .map_err(|fault| error_codes::code_for_fault(&fault))?
        {
            return Ok(None);
        }
        Ok(read)
    }

    /// Charges remote bytes that a client gets to the fetch quota.
    pub fn record_remote_bytes(self, size_bytes: u32) {
        if let Some(remote) = self.remote {
            remote
                .limits
                .fetch_quota
                .record(size_bytes.into(), remote.node.now());
            self.handle
                .traffic
                .remote
                .add(RemoteCounter::FetchBytes, size_bytes.into());
        }
    }

    /// Like [`local_log::ReadView::list_batches`]. Returns `None` if remote batches are not available yet.
    pub fn list_batches(
        self,
        mut offsets: Range<Offset>,
        limits: ListLimits,
    ) -> Result<Option<TieredList>, ErrorCode> {
        loop {
            let list = self
                .handle
                .log
                .list_batches(offsets.clone(), limits)
                .map_err(|fault| error_codes::code_for_fault(&fault))?;
            // This check comes second, because local retention may delete a segment at any moment.
            let remote = self.remote_offsets();
            offsets.start = offsets.start.max(remote.start);
            if !list.batches.is_empty() || remote.end <= offsets.start {
                return Ok(Some(TieredList { list, remote: None }));
            }
            // The reader may take much less than its limit, so the download is not counted as consumed.
            match self.read_remote(offsets.start, 0)? {
                Some(RemoteRead::Batches(batches)) => {
                    return Ok(Some(TieredList {
                        list: batches.buffer.list_batches(offsets, limits),
                        remote: Some(batches),
                    }));
                }
                Some(RemoteRead::ContinuesLocally(offset)) => offsets.start = offset,
                Some(RemoteRead::Deleted) | None => return Ok(None),
            }
        }
    }

    /// Returns the first record that only the store has and whose timestamp is at least `timestamp`. Search the local log
    /// before this, so that a segment that is deleted meanwhile is not missed.
    pub async fn remote_offset_for_timestamp(
        self,
        timestamp: i64,
    ) -> Result<Option<TimestampedOffset>, ErrorCode> {
        self.search(self.remote_offsets(), timestamp).await
    }

    /// Returns the first remote record with the highest timestamp, unless that is below `at_least` or is local too.
    pub async fn remote_max_timestamp(self, at_least: i64) -> Result<Option<TimestampedOffset>, ErrorCode> {
        let remote = self.remote_offsets();
        match self.wait_for(|reader| reader.max_timestamp(at_least)).await? {
            Some(segment) if remote.start < segment.end => {
                self.search(segment.start..remote.end, segment.max_timestamp)
                    .await
            }
            _ => Ok(None),
        }
    }

    async fn search(
        self,
        mut offsets: Range<Offset>,
        timestamp: i64,
    ) -> Result<Option<TimestampedOffset>, ErrorCode> {
        while !offsets.is_empty()
            && let Some((chunk, end)) = self
                .wait_for(|reader| reader.chunk_for_timestamp(offsets.clone(), timestamp))
                .await?
        {
            if let Some(found) = search_chunk(chunk, timestamp, offsets.start).await? {
                return Ok(Some(found));
            }
            offsets.start = end;
        }
        Ok(None)
    }
}

/// Records are decompressed on a blocking thread.
async fn search_chunk(
    chunk: BatchBuffer,
    timestamp: i64,
    lowest: Offset,
) -> Result<Option<TimestampedOffset>, ErrorCode> {
    let searched = task::run_blocking(move || chunk.offset_for_timestamp(timestamp, lowest)).await;
    searched.map_err(|_| error_codes::REMOTE_UNREADABLE)
}
