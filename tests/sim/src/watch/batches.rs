//! Reads logs in the forms that the checkers compare.

use std::io;
use std::ops::Range;

use ids::{LeaderEpoch, Offset, ProducerId};
use local_log::{
    AbortedTxn, BatchBuffer, BatchList, FirstBatch, ListLimits, Log, LogFault, ReadError, ReadView,
};
use metadata::image::LogEndPosition;
use share_groups_core::{LogBatch, LogBatches};
use wire::batch::{Batch, Batches};

use crate::digest::Digest;
use crate::observation::{KeyedBatch, KeyedRecord, StoredBatch, TxnBatch};
use crate::segment_files::{SegmentFiles, offsets_of};

/// Returns the last epoch and end offset of a log.
#[must_use]
pub fn log_end_position(log: &Log) -> LogEndPosition {
    LogEndPosition {
        last_epoch: log
            .view()
            .epochs()
            .last_written(log.log_end())
            .map(|entry| entry.epoch),
        end_offset: log.log_end().0,
    }
}

/// The part of a log below its high watermark that the checkers have not seen.
#[derive(Default)]
pub(super) struct NewlyCommitted {
    pub batches: Vec<Batch>,
    /// The offset at which reading failed.
    pub unreadable: Option<Offset>,
}

/// Reads the local batches from `observed_below` to the high watermark, and advances `observed_below`.
pub(super) fn newly_committed(
    log: &Log,
    files: &SegmentFiles,
    observed_below: &mut Offset,
) -> NewlyCommitted {
    let view = log.view();
    let high_watermark = log.bounds().high_watermark;
    let mut committed = NewlyCommitted::default();
    if let Some(read) = read_if_damaged(
        log,
        files,
        view.local_start().max(*observed_below)..high_watermark,
    ) {
        let batches = read.unwrap_or_default();
        *observed_below = batches
            .last()
            .map_or(*observed_below, |last| offsets_of(last).end);
        committed.batches = batches;
        return committed;
    }
    loop {
        let from = view.local_start().max(*observed_below);
        let read = view.read(from, high_watermark, u32::MAX, FirstBatch::Always);
        let bytes = match read.map(|slice| slice.map(|slice| slice.read())) {
            Ok(Some(Ok(bytes))) => bytes,
            Err(ReadError::Fault(LogFault::Corrupt { .. })) => {
                committed.unreadable = Some(from);
                return committed;
            }
            _ => return committed,
        };
        let before = committed.batches.len();
        for batch in Batches::new(bytes.into()) {
            let Ok(batch) = batch else {
                committed.unreadable = Some(*observed_below);
                return committed;
            };
            if high_watermark.0 <= batch.header.last_offset() {
                return committed;
            }
            *observed_below = Offset(batch.header.last_offset() + 1);
            committed.batches.push(batch);
        }
        if committed.batches.len() == before {
            return committed;
        }
    }
}

/// Returns the batches of these offsets up to the first gap, as they were written. Returns `None` if the broker can read them.
fn read_if_damaged(
    log: &Log,
    files: &SegmentFiles,
    offsets: Range<Offset>,
) -> Option<io::Result<Vec<Batch>>> {
    // The broker would take the errors of a failed disk for damage.
    if let Err(error) = files.check_disk(log.dir()) {
        return Some(Err(error));
    }
    if !files.was_damaged(log.dir()) {
        return None;
    }
    let segments = match files.read(log.dir(), offsets.start) {
        Ok(segments) => segments,
        Err(error) => return Some(Err(error)),
    };
    if segments
        .iter()
        .all(|segment| segment.damaged.is_empty() && !segment.has_remainder)
    {
        return None;
    }
    let gap = log.gaps().iter().find(|gap| offsets.start < gap.offsets.end);
    let end = gap.map_or(offsets.end, |gap| gap.offsets.start.min(offsets.end));
    let batches = segments.into_iter().flat_map(|segment| segment.batches);
    let is_wanted = |batch: &Batch| (offsets.start.0..end.0).contains(&batch.header.last_offset());
    Some(Ok(batches.map(|(_, batch)| batch).filter(is_wanted).collect()))
}

/// Returns the committed batches after the first gap of a log. Reads stop at a gap, but a consumer may start after it.
pub(super) fn committed_after_gap(log: &Log, files: &SegmentFiles) -> Vec<Batch> {
    let Some(first_gap) = log.gaps().first() else {
        return Vec::new();
    };
    let offsets = first_gap.offsets.end..log.bounds().high_watermark;
    let is_wanted = |batch: &Batch| {
        let last = Offset(batch.header.last_offset());
        offsets.contains(&last) && log.gaps().iter().all(|gap| !gap.offsets.contains(&last))
    };
    let segments = files.read(log.dir(), offsets.start).unwrap_or_default();
    let batches = segments.into_iter().flat_map(|segment| segment.batches);
    batches.map(|(_, batch)| batch).filter(is_wanted).collect()
}

/// Compaction rewrites batches, so those of a compacted log are compared without their checksums. Returns `None` for the empty
/// batch with which a broker leads a reader past removed offsets, because no leader has appended it.
#[must_use]
pub fn stored_batch(batch: &Batch, is_compacted: bool) -> Option<StoredBatch> {
    let header = batch.header;
    let is_filler = header.record_count == 0 && header.producer_id < 0 && header.max_timestamp < 0;
    (!is_filler).then_some(StoredBatch {
        base: Offset(header.base_offset),
        last: Offset(header.last_offset()),
        leader_epoch: LeaderEpoch(header.partition_leader_epoch),
        crc: if is_compacted { 0 } else { header.crc },
    })
}

pub(super) fn txn_batch(batch: &Batch) -> Option<TxnBatch> {
    let header = batch.header;
    header.attributes.is_transactional().then_some(TxnBatch {
        offset: Offset(header.base_offset),
        producer: ProducerId(header.producer_id),
        epoch: header.producer_epoch,
        is_marker: header.attributes.is_control(),
    })
}

/// Returns every readable batch, and true if no batch was unreadable.
pub(super) fn keyed_batches(log: &Log, files: &SegmentFiles) -> (Vec<KeyedBatch>, bool) {
    if let Some(read) = read_if_damaged(log, files, log.log_start()..log.log_end()) {
        let Ok(batches) = read else {
            return (Vec::new(), false);
        };
        let keyed: Vec<_> = batches.iter().filter_map(keyed_batch).collect();
        let is_complete = keyed.len() == batches.len();
        return (keyed, is_complete);
    }
    let view = log.view();
    let mut from = log.log_start();
    let mut batches = Vec::new();
    let mut is_complete = true;
    loop {
        let read = view.read(from, log.log_end(), u32::MAX, FirstBatch::Always);
        let bytes = match read.map(|slice| slice.map(|slice| slice.read())) {
            Ok(None) => return (batches, is_complete),
            Ok(Some(Ok(bytes))) => bytes,
            Ok(Some(Err(_))) | Err(_) => return (batches, false),
        };
        for batch in Batches::new(bytes.into()) {
            let Ok(batch) = batch else { return (batches, false) };
            from = Offset(batch.header.last_offset() + 1);
            let read = keyed_batch(&batch);
            is_complete &= read.is_some();
            batches.extend(read);
        }
    }
}

/// Decodes a batch for the checkers, or returns `None` if it is corrupt.
#[must_use]
pub fn keyed_batch(batch: &Batch) -> Option<KeyedBatch> {
    let header = &batch.header;
    let body = batch.check().and_then(|()| batch.body(usize::MAX)).ok()?;
    // Compaction of transactional batches is checked by their readers.
    let is_checked = !header.attributes.is_transactional();
    let mut records = Vec::new();
    let mut txn_keys = Vec::new();
    for record in batch.records(&body) {
        if !is_checked {
            txn_keys.extend(record.ok().and_then(|record| record.key).map(<[u8]>::to_vec));
            continue;
        }
        let record = record.ok()?;
        let mut digest = Digest::default();
        digest.update(&(header.base_timestamp + record.timestamp_delta).to_le_bytes());
        digest.update(record.value.unwrap_or_default());
        (record.headers).for_each(|header| digest.update(header.value.unwrap_or_default()));
        records.push(KeyedRecord {
            offset: Offset(header.base_offset + i64::from(record.offset_delta)),
            key: record.key?.to_vec(),
            value: record.value.map(|_| digest.value()),
        });
    }
    Some(KeyedBatch {
        producer: Some(header.producer_id).filter(|id| is_checked && *id >= 0),
        last: Offset(header.last_offset()),
        has_delete_horizon: header.attributes.has_delete_horizon(),
        records,
        txn_keys,
    })
}

/// Lists batches as the leader of a share partition does under `read_committed`. Returns `None` after a disk fault.
#[must_use]
pub fn list_batches(log: &ReadView, offsets: Range<Offset>, offsets_max: i64) -> Option<LogBatches> {
    let list = log.list_batches(offsets.clone(), limits(offsets_max)).ok()?;
    Some(log_batches(
        offsets.start,
        &list,
        log.aborted_batches(&list).ok()?,
    ))
}

/// Like [`list_batches`], for batches from the object store.
#[must_use]
pub fn list_remote_batches(
    buffer: &BatchBuffer,
    aborted: &[AbortedTxn],
    offsets: Range<Offset>,
    offsets_max: i64,
) -> LogBatches {
    let list = buffer.list_batches(offsets.clone(), limits(offsets_max));
    log_batches(offsets.start, &list, list.aborted_by(aborted))
}

fn limits(offsets_max: i64) -> ListLimits {
    ListLimits {
        offsets_max,
        bytes_max: u32::MAX,
        first: FirstBatch::Always,
    }
}

fn log_batches(start: Offset, list: &BatchList, aborted: Vec<bool>) -> LogBatches {
    let batches = list.batches.iter().zip(aborted);
    let batches = batches.map(|(batch, is_aborted)| LogBatch {
        offsets: batch.offsets(),
        is_deliverable: batch.has_user_records() && !is_aborted,
    });
    LogBatches {
        offsets: start..list.end,
        batches: batches.collect(),
    }
}
