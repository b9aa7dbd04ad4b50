//! Loads a partition of an internal topic after this broker becomes its leader.
//!
//! This module must not serve before everything that was read is committed. Records that the previous leader
//! acknowledged may be above this broker's high watermark.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use broker_core::coordinator::{self, CommitStatus, CoordinatorType, Settings, Shard};
use broker_core::fetch::FetchIsolation;
use broker_core::shard::BatchLimit;
use broker_core::transaction::TxnResult;
use bytes::Bytes;
use ids::{LeaderEpoch, Moment, Offset, ProducerId};
use partition_log::{LogFault, ReadView};
use tracing::{debug, error, info, warn};
use wire::batch::{Batch, Batches, EndTxnMarker};

use super::event::{CoordinatorHandle, CoordinatorReport, CoordinatorServices, RemoteRuns};
use crate::convert;
use crate::storage::delayed_fetch::FetchWatcher;
use crate::storage::partition_handle::PartitionHandle;

/// The maximum decompressed size of a batch. Only coordinators write to these logs.
const BATCH_BYTES_MAX: usize = 256 << 20;

/// An error while loading a coordinator partition.
#[derive(Debug, thiserror::Error)]
enum LoadError {
    /// A disk error or a corrupt log.
    #[error(transparent)]
    Log(#[from] LogFault),
    /// The remote part of a diskless log cannot be read now.
    #[error("{0}")]
    Remote(String),
    /// An invalid record.
    #[error("offset {at}: {why}")]
    Record {
        /// The record's offset.
        at: i64,
        why: String,
    },
}

impl LoadError {
    /// Returns true unless the log is corrupt. Nothing but a retry would load the partition in this leader epoch. If the
    /// disk has failed permanently, the next write takes its directory offline, which ends the epoch.
    fn is_retriable(&self) -> bool {
        !matches!(self, Self::Log(LogFault::Corrupt { .. }) | Self::Record { .. })
    }
}

/// The backoff before retrying a load whose read failed.
const LOAD_RETRY_BACKOFF: Duration = Duration::from_millis(500);

/// The options for loading a coordinator partition.
#[derive(Clone)]
pub struct LoadOptions {
    pub kind: CoordinatorType,
    pub settings: Settings,
    /// The number of bytes to read at a time.
    pub read_bytes: u32,
}

/// Loads the log, waits until it is committed, and reports the result. Reports nothing if leadership was lost
/// meanwhile.
pub async fn run(
    handle: Arc<PartitionHandle>,
    options: LoadOptions,
    coordinator_handle: CoordinatorHandle,
    services: Arc<dyn CoordinatorServices>,
) {
    let (leader_epoch, kind_name) = (coordinator_handle.leader_epoch, options.kind.label());
    let mut was_logged = false;
    let read = loop {
        let options = options.clone();
        let (log, task_handle, services) = (handle.log.clone(), Arc::clone(&handle), Arc::clone(&services));
        match tokio::task::spawn_blocking(move || {
            read(&log, options, |offsets| {
                services.scan_remote(task_handle, offsets)
            })
        })
        .await
        {
            // The files of a diskless partition disappear with its leadership.
            Ok(Err(_)) if !coordinator::is_leader_in_epoch(&handle.snapshot.load().view, leader_epoch) => {
                return;
            }
            Ok(Err(LoadError::Remote(why))) => {
                debug!(partition = %handle.name, why, "cannot read the remote log; retrying");
                tokio::time::sleep(LOAD_RETRY_BACKOFF).await;
            }
            Ok(Err(fault)) if fault.is_retriable() => {
                if !std::mem::replace(&mut was_logged, true) {
                    warn!(partition = %handle.name, %fault, "cannot read the log while loading the {kind_name}s; retrying");
                }
                tokio::time::sleep(LOAD_RETRY_BACKOFF).await;
            }
            read => break read,
        }
    };
    let loaded = match read {
        Ok(Ok((shard, end))) => {
            if !wait_for_high_watermark(&handle, leader_epoch, end).await {
                debug!(partition = %handle.name, epoch = leader_epoch.0, "no longer the leader; discarding the loaded coordinator state");
                return;
            }
            let count_for = |kind| (options.kind == kind).then(|| shard.count());
            info!(partition = %handle.name, epoch = leader_epoch.0, groups = count_for(CoordinatorType::Groups), ids = count_for(CoordinatorType::Transactions),
                share_partitions = count_for(CoordinatorType::Share), log_end = end.0, "{kind_name} coordinator loaded");
            Some(shard)
        }
        Ok(Err(reason)) => {
            error!(partition = %handle.name, why = %reason, "cannot load the {kind_name}s of this partition");
            None
        }
        // The runtime is shutting down with the process.
        Err(_) => return,
    };
    coordinator_handle.report(CoordinatorReport::Loaded(loaded));
}

fn read(
    log: &ReadView,
    options: LoadOptions,
    scan_remote: impl FnOnce(Range<Offset>) -> RemoteRuns,
) -> Result<(Shard, Offset), LoadError> {
    let mut shard = Shard::new(options.kind, options.settings);
    shard.set_batch_limit(BatchLimit::for_log(log.batch_bytes_max()));
    let scan = log.scan_all(options.read_bytes)?;
    let (start, end) = (
        scan.bounds.log_start,
        coordinator::load_end_offset(convert::log_offsets(scan.bounds)),
    );
    for run in scan_remote(start..scan.local_start) {
        for batch in Batches::new(run.map_err(LoadError::Remote)?) {
            let batch = batch.map_err(|error| LoadError::Remote(error.to_string()))?;
            if batch.header.base_offset < scan.local_start.0 {
                replay(&mut shard, options.kind, &batch, start)?;
            }
        }
    }
    for batch in scan {
        let batch = batch?;
        if end.0 <= batch.header.base_offset {
            break;
        }
        replay(&mut shard, options.kind, &batch, start)?;
    }
    Ok((shard, end))
}

fn replay(shard: &mut Shard, kind: CoordinatorType, batch: &Batch, from: Offset) -> Result<(), LoadError> {
    let base_offset = batch.header.base_offset;
    let corrupt = |reason: String| LoadError::Record {
        at: base_offset,
        why: reason,
    };
    // Reads do not verify checksums, and a corrupt record must not become a committed offset.
    batch.check().map_err(|error| corrupt(error.to_string()))?;
    let (attributes, producer) = (batch.header.attributes, ProducerId(batch.header.producer_id));
    if let Some(marker) = EndTxnMarker::from_batch(batch) {
        shard.replay_marker(producer, TxnResult::from_committed(marker.committed));
    }
    // Compaction may leave an empty batch whose header still names a codec.
    if batch.header.record_count == 0 || attributes.is_control() {
        return Ok(());
    }
    let mut records = batch
        .stream(BATCH_BYTES_MAX)
        .map_err(|error| corrupt(error.to_string()))?;
    while let Some(record) = records.next_record() {
        let record = record.map_err(|error| corrupt(error.to_string()))?;
        if base_offset + i64::from(record.offset_delta) < from.0 {
            continue;
        }
        let Some(key) = record.key else { continue };
        let value = record.value.map(Bytes::copy_from_slice);
        match coordinator_records::decode(kind, &Bytes::copy_from_slice(key), value) {
            Ok(Some(record)) => shard.replay(record, attributes.is_transactional().then_some(producer)),
            Ok(None) => debug!(at = base_offset, "skipping a record of an unknown type"),
            Err(error) => return Err(corrupt(error.to_string())),
        }
    }
    Ok(())
}

/// Waits until the high watermark reaches `end`. Returns false if leadership is lost.
pub async fn wait_for_high_watermark(
    handle: &PartitionHandle,
    leader_epoch: LeaderEpoch,
    end: Offset,
) -> bool {
    let watcher = FetchWatcher::new(None, Moment::START);
    loop {
        handle
            .delayed_fetches
            .subscribe(&watcher, &[FetchIsolation::HighWatermark], None);
        let high_watermark = handle.log.bounds().high_watermark;
        let state =
            coordinator::commit_status(&handle.snapshot.load().view, leader_epoch, high_watermark, end);
        match state {
            CommitStatus::Committed => return true,
            CommitStatus::LeadershipLost => return false,
            CommitStatus::Pending => watcher.woken().await,
        }
    }
}

#[cfg(test)]
mod tests;
