//! Acquires the records of a ShareFetch, and waits until there are some (H-3, H-11).
//!
//! This module reads batch headers only. The records go from the segment file to the socket. Under a share partition's
//! lock it reads only the page cache.

use std::sync::Arc;
use std::time::Duration;

use broker_core::fetch::IsolationLevel;
use broker_core::outage::Activity;
use broker_metrics::LockChange;
use broker_network::sockets::disk_read;
use broker_partitions::error_codes;
use broker_remote_log::reads::{AWAITS_STORE, TieredList, TieredLog};
use ids::{Moment, Offset, PartitionId};
use local_log::{FileSlice, FirstBatch, ListLimits, ListedBatch};
use share_groups_core::{
    AcquireBudget, AcquiredRecords, Availability, FetchBounds, LogBatch, LogBatches, ShareConfig,
    SharePartition,
};
use tokio::sync::Notify;
use wire::ErrorCode;

use super::driver;
use super::handle::{Inactive, Session, SharePartitionHandle};
use super::registry::ShareRegistry;

/// How long a fetch waits for a share partition's load, lease or download, even if its own wait is shorter. A client that polls
/// without waiting would otherwise never get a record from a slow cluster.
const PREPARATION_WAIT: Duration = Duration::from_secs(1);

/// The parameters of a fetch.
pub struct ShareFetch<'a> {
    pub share: &'a Arc<ShareRegistry>,
    pub session: &'a Arc<Session>,
    pub config: &'a ShareConfig,
    pub arrived_at: Moment,
    pub max_wait: Duration,
    pub bytes_min: u32,
    pub bytes_left: u32,
    pub budget: AcquireBudget,
}

/// The records that a fetch has acquired in one partition.
pub struct Delivery {
    pub acquired: Vec<AcquiredRecords>,
    pub slice: FileSlice,
}

/// The partitions that have records or an error.
pub type FetchResults = Vec<(PartitionId, Result<Delivery, ErrorCode>)>;

/// The result of an attempt to acquire records in one partition.
enum Attempt {
    Acquired(Delivery),
    /// The listed batches had nothing to deliver, but later ones may.
    Skipped,
    /// The batches from this offset must first be listed without the lock.
    NeedsDisk(Offset, FetchBounds),
    Preparing,
    Nothing,
}

/// The result of reading a partition's batch headers.
#[allow(clippy::large_enum_variant, reason = "the large variant is the usual one")]
enum Listing {
    Batches(TieredList, LogBatches),
    Downloading,
    /// Local retention has meanwhile deleted the segment, and with it the aborted transactions.
    Deleted,
}

/// The share partitions in whose queues a fetch may be.
struct Queued {
    waker: Arc<Notify>,
    handles: Vec<Arc<SharePartitionHandle>>,
}

impl Drop for Queued {
    fn drop(&mut self) {
        self.handles
            .iter()
            .for_each(|handle| handle.end_fetch(&self.waker));
    }
}

impl ShareFetch<'_> {
    /// Fetches from these partitions, in order.
    pub async fn run(mut self, partitions: &[PartitionId], mut results: FetchResults) -> FetchResults {
        let mut queued = Queued {
            waker: Arc::default(),
            handles: Vec::new(),
        };
        for id in partitions {
            match driver::open(self.share, self.session, *id) {
                Ok(handle) => queued.handles.push(handle),
                Err(code) => results.push((*id, Err(code))),
            }
        }
        let mut gauge = None;
        loop {
            let waited = self.share.node.now().since(self.arrived_at);
            if waited >= self.max_wait || !results.is_empty() {
                self.bytes_min = 0;
            }
            let wait = self.attempt_all(&mut queued, &mut results).await;
            if !results.is_empty() || wait <= waited || *self.session.has_ended.borrow() {
                return results;
            }
            gauge.get_or_insert_with(|| self.share.node.metrics.purgatory.share_fetch());
            // The next iteration checks the deadline, so the result is not needed.
            let _ = task::timeout(wait - waited, queued.waker.notified()).await;
        }
    }

    /// Tries each partition once. Returns how long the fetch may wait in total if it found nothing.
    async fn attempt_all(&mut self, queued: &mut Queued, results: &mut FetchResults) -> Duration {
        let mut wait = self.max_wait;
        let is_enough = self.bytes_min <= 1 || disk_read::run(|| self.has_enough_bytes(queued)).await;
        for handle in &mut queued.handles {
            let id = handle.key.partition;
            let session = self.session;
            let attempt = if is_enough {
                self.attempt(handle, &queued.waker).await
            } else {
                handle.try_fetch(session, &queued.waker, |_| Ok(Attempt::Nothing))
            };
            match attempt {
                Ok(Ok(Attempt::Acquired(delivery))) => results.push((id, Ok(delivery))),
                Ok(Ok(Attempt::Nothing)) => {}
                Ok(Ok(Attempt::Preparing)) | Err(Inactive::Loading) => wait = wait.max(PREPARATION_WAIT),
                Ok(Ok(Attempt::Skipped | Attempt::NeedsDisk(..))) => {
                    wait = wait.max(PREPARATION_WAIT);
                    queued.waker.notify_one();
                }
                Ok(Err(code)) | Err(Inactive::Failed(code)) => {
                    if matches!(code, ErrorCode::KAFKA_STORAGE_ERROR | ErrorCode::CORRUPT_MESSAGE) {
                        let error = format!("reads fail with {code}");
                        self.share.node.outages().record(id, handle.activity(), error);
                    }
                    results.push((id, Err(code)));
                }
                Err(Inactive::Unloaded) => match driver::open(self.share, session, id) {
                    Ok(reopened) => {
                        *handle = reopened;
                        wait = wait.max(PREPARATION_WAIT);
                        queued.waker.notify_one();
                    }
                    Err(code) => results.push((id, Err(code))),
                },
            }
            if self.budget.records_left() <= 0 || self.bytes_left == 0 {
                break;
            }
        }
        wait
    }

    /// Returns true if the partitions have `MinBytes`, or as many records as the fetch can take.
    fn has_enough_bytes(&self, queued: &Queued) -> bool {
        let mut bytes = 0;
        let mut records = 0;
        for handle in &queued.handles {
            let bounds = handle.bounds(self.config.isolation);
            let Some(from) = handle.read(|partition| partition.next_offset(&bounds)).flatten() else {
                continue;
            };
            match self.list(handle, from, &bounds) {
                Ok(Some(TieredList { list, .. })) if list.end == bounds.readable.end => {
                    bytes += list
                        .batches
                        .iter()
                        .map(|batch| batch.header.size())
                        .sum::<usize>();
                    records += list.end.0 - from.0;
                }
                // The read has reached a limit or has failed, so waiting would not add any bytes.
                _ => return true,
            }
        }
        bytes >= self.bytes_min as usize || self.budget.records_left() <= records
    }

    async fn attempt(
        &mut self,
        handle: &SharePartitionHandle,
        waker: &Arc<Notify>,
    ) -> Result<Result<Attempt, ErrorCode>, Inactive> {
        let session = self.session;
        let attempt = handle.try_fetch(session, waker, |partition| self.attempt_cached(handle, partition))?;
        let Ok(Attempt::NeedsDisk(from, bounds)) = attempt else {
            return Ok(attempt);
        };
        let listing = disk_read::blocking(|| self.read_listing(handle, from, &bounds)).await;
        // Other members may have taken some of these records meanwhile.
        handle.try_fetch(session, waker, |partition| {
            listing.map(|listing| self.acquire(handle, partition, listing, &bounds))
        })
    }

    fn attempt_cached(
        &mut self,
        handle: &SharePartitionHandle,
        partition: &mut SharePartition,
    ) -> Result<Attempt, ErrorCode> {
        partition.config.clone_from(self.config);
        let bounds = handle.bounds(self.config.isolation);
        let from = match partition.availability(&bounds, self.arrived_at) {
            Availability::From(offset) => offset,
            Availability::AwaitingLease => return Ok(Attempt::Preparing),
            Availability::Nothing => return Ok(Attempt::Nothing),
        };
        match host::without_waiting(|| self.read_listing(handle, from, &bounds)) {
            Some(listing) => Ok(self.acquire(handle, partition, listing?, &bounds)),
            None => Ok(Attempt::NeedsDisk(from, bounds)),
        }
    }

    fn acquire(
        &mut self,
        handle: &SharePartitionHandle,
        partition: &mut SharePartition,
        listing: Listing,
        bounds: &FetchBounds,
    ) -> Attempt {
        let (listed, log) = match listing {
            Listing::Batches(listed, log) => (listed, log),
            Listing::Downloading => return Attempt::Preparing,
            Listing::Deleted => return Attempt::Skipped,
        };
        let member = &self.session.key.member;
        let acquired = partition.acquire(
            member,
            &log,
            bounds.memory,
            &mut self.budget,
            self.share.node.now(),
        );
        handle.observe(member, LockChange::Acquired(&acquired));
        let has_acquired = |batch: &ListedBatch| {
            let offsets = batch.offsets();
            let next = acquired.partition_point(|range| range.offsets.end <= offsets.start);
            acquired
                .get(next)
                .is_some_and(|range| range.offsets.start < offsets.end)
        };
        match listed.list.slice(has_acquired) {
            Some(slice) => {
                if listed.remote.is_some() {
                    self.log(handle).record_remote_bytes(slice.size_bytes);
                }
                self.bytes_left = self.bytes_left.saturating_sub(slice.size_bytes);
                handle.replica.record_consumed(slice.size_bytes.into());
                Attempt::Acquired(Delivery { acquired, slice })
            }
            None if partition
                .next_offset(bounds)
                .is_some_and(|next| next != log.offsets.start) =>
            {
                Attempt::Skipped
            }
            None => Attempt::Nothing,
        }
    }

    fn list(
        &self,
        handle: &SharePartitionHandle,
        from: Offset,
        bounds: &FetchBounds,
    ) -> Result<Option<TieredList>, ErrorCode> {
        let limits = ListLimits {
            offsets_max: self
                .budget
                .records_left()
                .min(2 * self.config.delivery.in_flight_max),
            bytes_max: self.bytes_left,
            first: if self.budget.is_untouched() {
                FirstBatch::Always
            } else {
                FirstBatch::WithinLimit
            },
        };
        self.log(handle).list_batches(from..bounds.readable.end, limits)
    }

    fn log<'a>(&'a self, handle: &'a SharePartitionHandle) -> TieredLog<'a> {
        self.share.tiered_log(&handle.replica)
    }

    fn read_listing(
        &self,
        handle: &SharePartitionHandle,
        from: Offset,
        bounds: &FetchBounds,
    ) -> Result<Listing, ErrorCode> {
        let Some(listed) = self.list(handle, from, bounds)? else {
            let outages = self.share.node.outages();
            outages.record(handle.key.partition, Activity::Read(from), AWAITS_STORE);
            return Ok(Listing::Downloading);
        };
        let TieredList { list, remote } = &listed;
        let log = &handle.replica.log;
        let aborted = match (self.config.isolation, remote) {
            (IsolationLevel::ReadUncommitted, _) => Vec::new(),
            (IsolationLevel::ReadCommitted, Some(remote)) => list.aborted_by(&remote.aborted()),
            (IsolationLevel::ReadCommitted, None) => {
                let aborted = log
                    .aborted_batches(list)
                    .map_err(|fault| error_codes::code_for_fault(&fault))?;
                if list
                    .batches
                    .first()
                    .is_some_and(|first| first.offsets().end <= log.local_start())
                {
                    return Ok(Listing::Deleted);
                }
                aborted
            }
        };
        let batches = list.batches.iter().enumerate().map(|(index, batch)| LogBatch {
            offsets: batch.offsets(),
            is_deliverable: batch.has_user_records() && aborted.get(index) != Some(&true),
        });
        let log = LogBatches {
            offsets: from..list.end,
            batches: batches.collect(),
        };
        Ok(Listing::Batches(listed, log))
    }
}
