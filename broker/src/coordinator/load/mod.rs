//! Reads the log of a partition of an internal topic that this broker has begun to lead.
//!
//! Must not: serve before everything that it read is committed. What a former leader acknowledged may lie above the
//! watermark that this one knows of.

use std::sync::Arc;
use std::time::Duration;

use broker_core::coordinator::{self, CommitStatus, CoordinatorType, Settings, Shard};
use broker_core::fetch::FetchIsolation;
use broker_core::transaction::TxnResult;
use bytes::Bytes;
use ids::{LeaderEpoch, Offset, ProducerId};
use partition_log::{FirstBatch, LogFault, ReadError, ReadView};
use tokio::sync::Notify;
use tracing::{debug, error, info, warn};
use wire::batch::{Batch, Batches, EndTxnMarker};

use super::event::{CoordinatorHandle, CoordinatorReport};
use crate::convert;
use crate::storage::partition_handle::PartitionHandle;

/// What a compressed batch may unfold to. Only this coordinator and its like write here.
const BATCH_BYTES_MAX: usize = 256 << 20;

/// The log cannot be read as a coordinator's.
#[derive(Debug, thiserror::Error)]
enum LoadError {
    /// The disk, or the log's own structure.
    #[error(transparent)]
    Log(#[from] LogFault),
    /// A record.
    #[error("offset {at}: {why}")]
    Record {
        /// Where it is.
        at: i64,
        /// What is wrong with it.
        why: String,
    },
}

/// Pause before a log is loaded for which something had run out.
const LOAD_RETRY_BACKOFF: Duration = Duration::from_millis(500);

/// How to load.
#[derive(Clone, Copy)]
pub struct LoadOptions {
    /// What the log holds.
    pub kind: CoordinatorType,
    /// For the shard.
    pub settings: Settings,
    /// How much is read at once.
    pub read_bytes: u32,
}

/// Loads, waits until it is committed, and reports. Says nothing when the leadership has ended meanwhile.
pub async fn run(handle: Arc<PartitionHandle>, options: LoadOptions, coordinator_handle: CoordinatorHandle) {
    let (leader_epoch, kind_name) = (coordinator_handle.leader_epoch, options.kind.label());
    let mut was_logged = false;
    let read = loop {
        let reader = Arc::clone(&handle);
        match tokio::task::spawn_blocking(move || read(&reader.log, options)).await {
            Ok(Err(LoadError::Log(fault))) if fault.is_retriable() => {
                if !std::mem::replace(&mut was_logged, true) {
                    warn!(partition = %handle.name, %fault, "out of system resources while loading the {kind_name}s; retrying");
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
                log_end = end.0, "{kind_name} coordinator loaded");
            Some(shard)
        }
        Ok(Err(reason)) => {
            error!(partition = %handle.name, why = %reason, "cannot load the {kind_name}s of this partition");
            None
        }
        // The runtime ends with the process.
        Err(_) => return,
    };
    coordinator_handle.report(CoordinatorReport::Loaded(loaded));
}

fn read(log: &ReadView, options: LoadOptions) -> Result<(Shard, Offset), LoadError> {
    let mut shard = Shard::new(options.kind, options.settings);
    let bounds = log.bounds();
    let end = coordinator::load_end_offset(convert::log_offsets(bounds));
    let mut next = bounds.log_start;
    while next < end {
        let slice = log.read(next, end, options.read_bytes, FirstBatch::Always);
        let slice = match slice {
            Ok(Some(slice)) => slice,
            // Compaction has left nothing of the rest.
            Ok(None) => break,
            // Retention has moved the start meanwhile.
            Err(ReadError::OffsetOutOfRange { log_start, .. }) if next < log_start => {
                next = log_start;
                continue;
            }
            Err(ReadError::OffsetOutOfRange { .. }) => break,
            Err(ReadError::Fault(fault)) => return Err(fault.into()),
        };
        let before = next;
        let corrupt = |reason: String| LoadError::Record {
            at: before.0,
            why: reason,
        };
        let bytes = slice.read().map_err(|error| corrupt(error.to_string()))?;
        for batch in Batches::new(Bytes::from(bytes)) {
            let batch = batch.map_err(|error| corrupt(error.to_string()))?;
            replay(&mut shard, options.kind, &batch, next)?;
            let last = batch.header.base_offset + i64::from(batch.header.last_offset_delta);
            next = Offset(last + 1).max(next);
        }
        if next == before {
            return Err(corrupt("incomplete batch".to_owned()));
        }
    }
    Ok((shard, end))
}

fn replay(shard: &mut Shard, kind: CoordinatorType, batch: &Batch, from: Offset) -> Result<(), LoadError> {
    let base_offset = batch.header.base_offset;
    let corrupt = |reason: String| LoadError::Record {
        at: base_offset,
        why: reason,
    };
    // The log is read as it lies: what the disk has damaged since must not count as somebody's offset.
    batch.check().map_err(|error| corrupt(error.to_string()))?;
    let (attributes, producer) = (batch.header.attributes, ProducerId(batch.header.producer_id));
    if let Some(marker) = EndTxnMarker::from_batch(batch) {
        shard.replay_marker(producer, TxnResult::from_committed(marker.committed));
    }
    // Compaction may leave a header alone, which still names the codec that its records had.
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

/// Waits until the watermark is there. False when the leadership has ended.
pub async fn wait_for_high_watermark(
    handle: &PartitionHandle,
    leader_epoch: LeaderEpoch,
    end: Offset,
) -> bool {
    let notify = Arc::new(Notify::new());
    handle.delayed_fetches.register(
        FetchIsolation::HighWatermark,
        &notify,
        handle.delayed_fetches.wake_counts(),
    );
    let reached = loop {
        let high_watermark = handle.log.bounds().high_watermark;
        let state =
            coordinator::commit_status(&handle.snapshot.load().view, leader_epoch, high_watermark, end);
        match state {
            CommitStatus::Committed => break true,
            CommitStatus::LeadershipLost => break false,
            CommitStatus::Pending => notify.notified().await,
        }
    };
    handle.delayed_fetches.unregister(&notify);
    reached
}

#[cfg(test)]
mod tests;
