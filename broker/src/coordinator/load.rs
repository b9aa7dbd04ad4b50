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

use super::codec;
use super::event::{Report, WayBack};
use crate::convert;
use crate::storage::hosted::Hosted;

/// What a compressed batch may unfold to. Only this coordinator and its like write here.
const BATCH_BYTES_MAX: usize = 256 << 20;

/// The log cannot be read as a coordinator's.
#[derive(Debug, thiserror::Error)]
enum Unreadable {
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
const LOADED_AGAIN_AFTER: Duration = Duration::from_millis(500);

/// How to load.
#[derive(Clone, Copy)]
pub struct Plan {
    /// What the log holds.
    pub kind: CoordinatorType,
    /// For the shard.
    pub settings: Settings,
    /// How much is read at once.
    pub read_bytes: u32,
}

/// Loads, waits until it is committed, and reports. Says nothing when the leadership has ended meanwhile.
pub async fn run(hosted: Arc<Hosted>, plan: Plan, back: WayBack) {
    let (under, word) = (back.under, plan.kind.label());
    let mut is_told = false;
    let read = loop {
        let reading = Arc::clone(&hosted);
        match tokio::task::spawn_blocking(move || read(&reading.log, plan)).await {
            Ok(Err(Unreadable::Log(fault))) if fault.is_retriable() => {
                if !std::mem::replace(&mut is_told, true) {
                    warn!(partition = %hosted.name, %fault, "this machine ran short: loading the {word}s is tried again");
                }
                tokio::time::sleep(LOADED_AGAIN_AFTER).await;
            }
            read => break read,
        }
    };
    let loaded = match read {
        Ok(Ok((shard, end))) => {
            if !committed_up_to(&hosted, under, end).await {
                debug!(partition = %hosted.name, epoch = under.0, "no longer the leader; what was loaded is dropped");
                return;
            }
            let of = |kind| (plan.kind == kind).then(|| shard.count());
            info!(partition = %hosted.name, epoch = under.0, groups = of(CoordinatorType::Groups), ids = of(CoordinatorType::Transactions),
                log_end = end.0, "{word} coordinator loaded");
            Some(shard)
        }
        Ok(Err(why)) => {
            error!(partition = %hosted.name, %why, "the {word}s of this partition cannot be loaded");
            None
        }
        // The runtime ends with the process.
        Err(_) => return,
    };
    back.tell(Report::Loaded(loaded));
}

fn read(log: &ReadView, plan: Plan) -> Result<(Shard, Offset), Unreadable> {
    let mut shard = Shard::new(plan.kind, plan.settings);
    let bounds = log.bounds();
    let end = coordinator::load_end_offset(convert::facts(bounds));
    let mut next = bounds.log_start;
    while next < end {
        let slice = log.read(next, end, plan.read_bytes, FirstBatch::Always);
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
        let unreadable = |why: String| Unreadable::Record { at: before.0, why };
        let bytes = slice.read().map_err(|error| unreadable(error.to_string()))?;
        for batch in Batches::new(Bytes::from(bytes)) {
            let batch = batch.map_err(|error| unreadable(error.to_string()))?;
            replay(&mut shard, plan.kind, &batch, next)?;
            let last = batch.header.base_offset + i64::from(batch.header.last_offset_delta);
            next = Offset(last + 1).max(next);
        }
        if next == before {
            return Err(unreadable("no whole batch".to_owned()));
        }
    }
    Ok((shard, end))
}

fn replay(shard: &mut Shard, kind: CoordinatorType, batch: &Batch, from: Offset) -> Result<(), Unreadable> {
    let at = batch.header.base_offset;
    let unreadable = |why: String| Unreadable::Record { at, why };
    // The log is read as it lies: what the disk has damaged since must not count as somebody's offset.
    batch.check().map_err(|error| unreadable(error.to_string()))?;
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
        .map_err(|error| unreadable(error.to_string()))?;
    while let Some(record) = records.next_record() {
        let record = record.map_err(|error| unreadable(error.to_string()))?;
        if at + i64::from(record.offset_delta) < from.0 {
            continue;
        }
        let Some(key) = record.key else { continue };
        let value = record.value.map(Bytes::copy_from_slice);
        match codec::decode(kind, &Bytes::copy_from_slice(key), value) {
            Ok(Some(record)) => shard.replay(record, attributes.is_transactional().then_some(producer)),
            Ok(None) => debug!(at, "a record of a kind that is not known here is skipped"),
            Err(error) => return Err(unreadable(error.to_string())),
        }
    }
    Ok(())
}

/// Waits until the watermark is there. False when the leadership has ended.
pub async fn committed_up_to(hosted: &Hosted, under: LeaderEpoch, end: Offset) -> bool {
    let woken = Arc::new(Notify::new());
    hosted
        .waits
        .add(FetchIsolation::HighWatermark, &woken, hosted.waits.looked());
    let reached = loop {
        let watermark = hosted.log.bounds().high_watermark;
        let standing = coordinator::commit_status(&hosted.seen.load().view, under, watermark, end);
        match standing {
            CommitStatus::Committed => break true,
            CommitStatus::LeadershipLost => break false,
            CommitStatus::Pending => woken.notified().await,
        }
    };
    hosted.waits.withdraw(&woken);
    reached
}

#[cfg(test)]
mod tests;
