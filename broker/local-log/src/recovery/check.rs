//! Recovers a segment batch by batch, truncating it at the first invalid batch.

use std::ops::Range;
use std::sync::Arc;

use host::File;
use wire::batch::{Batch, BatchHeader, EndTxnMarker, HEADER_SIZE};

use super::segments::{LogLoader, SegmentRole};
use crate::errors::LogFault;
use crate::files::remove_if_exists;
use crate::segment::{FileSizes, ReadAhead, ScanError, Segment};
use crate::segment_checkpoint::Gap;
use crate::truncated::{FilePart, TruncatedFile, write_durably};
use ids::Offset;

/// The position at which a scan starts, and the state up to there.
struct ScanStart {
    segment: Arc<Segment>,
    position: u32,
    expected: Offset,
}

/// The result of a scan.
struct ScanResult {
    /// The position of the first invalid batch, and the reason.
    corruption: Option<(u64, String)>,
    has_aborts: bool,
    /// The offsets that are skipped before the last valid batch.
    last_gap: Range<Offset>,
}

impl LogLoader<'_> {
    /// Checks a segment from its start, or from the recovery point if the index reaches it. Truncates the file at the
    /// first invalid batch, and then returns the number of removed bytes and the reason.
    pub(super) fn recover_segment(
        &mut self,
        base: Offset,
        sizes: FileSizes,
        trusted: Option<Offset>,
        role: SegmentRole,
        next_base: Option<Offset>,
    ) -> Result<Option<(u64, String)>, LogFault> {
        let indexed = match trusted {
            Some(recovery_point) if !self.rebuild_epochs => {
                self.scan_from_index(base, sizes, recovery_point)?
            }
            _ => None,
        };
        let start = match indexed {
            Some(start) => start,
            None => self.scan_from_start(base, sizes, trusted, role)?,
        };
        self.report.rebuilt_segments += 1;
        let segment = start.segment.clone();
        let ScanResult {
            corruption,
            has_aborts,
            last_gap,
        } = self.scan(start, sizes.log, role, next_base)?;
        // No later batch confirms the base offset of the last one. In a compacted log too, only another replica can.
        let is_last = role == SegmentRole::Active || corruption.is_some();
        if is_last && !last_gap.is_empty() {
            self.gaps.push(Gap::new(last_gap, false));
        }
        if let Some((position, reason)) = &corruption {
            if role == SegmentRole::Durable {
                // No crash explains this damage, and a truncation would remove every later segment.
                return Err(LogFault::Corrupt {
                    path: segment.log.path().to_owned(),
                    position: *position,
                    reason: reason.clone(),
                });
            }
            let file = segment.log.get()?;
            self.keep_unless_torn(&segment, &*file, *position, sizes.log)?;
            file.set_len(*position)
                .map_err(LogFault::io("truncate", segment.log.path()))?;
        }
        match role {
            SegmentRole::Active => {}
            SegmentRole::Unsynced => keep_in_memory_if_full(segment.unload())?,
            // The offset index waits until the transaction index is durable: while it is missing, a start repeats the rebuild.
            SegmentRole::Durable if has_aborts => self.stale_txn_indexes.push(Arc::clone(&segment)),
            SegmentRole::Durable => save_and_unload(&segment)?,
        }
        self.segments.push(segment);
        Ok(corruption.map(|(position, reason)| (u64::from(sizes.log) - position, reason)))
    }

    /// Copies the rest of a segment from the damage on, unless it is a single batch that a crash has left incomplete.
    fn keep_unless_torn(
        &mut self,
        segment: &Segment,
        file: &dyn File,
        position: u64,
        end: u32,
    ) -> Result<(), LogFault> {
        let size_bytes = u64::from(end) - position;
        let mut header = [0; HEADER_SIZE];
        let is_torn = file.read_exact_at(&mut header, position).is_err()
            || header == [0; HEADER_SIZE]
            || BatchHeader::parse(&header).is_ok_and(|header| size_bytes <= header.size() as u64);
        // A batch with a valid checksum was written whole, whatever is wrong with its offsets or its leader epoch.
        let mut scanner = segment.scan(position as u32, end, ReadAhead::Small)?;
        if is_torn && scanner.next_intact_batch().is_err() {
            return Ok(());
        }
        let path = TruncatedFile::path_for(self.dir, self.log_end, self.now);
        let rest = FilePart {
            file,
            position,
            size_bytes,
        };
        if write_durably(&*self.host.disk, &path, &[rest])? {
            self.report.truncated_files.push(path);
        }
        Ok(())
    }

    /// Indexes all batches up to the end or the first invalid batch.
    fn scan(
        &mut self,
        start: ScanStart,
        end: u32,
        role: SegmentRole,
        next_base: Option<Offset>,
    ) -> Result<ScanResult, LogFault> {
        let ScanStart {
            segment,
            position,
            mut expected,
        } = start;
        let mut scanner = segment.scan(position, end, ReadAhead::Large)?;
        segment.set_size(position);
        let mut bytes_since_index = 0;
        let mut newest_epoch = -1;
        let mut has_aborts = false;
        let mut last_gap = expected..expected;
        let corruption = loop {
            let (pos, batch) = match scanner.check_order(expected).and_then(|()| scanner.next_batch()) {
                Ok(Some(found)) => found,
                Ok(None) => break None,
                Err(ScanError::Corrupt { position, reason, .. }) => break Some((position, reason)),
                Err(ScanError::Fault(fault)) => return Err(fault),
            };
            if let Some(reason) = invalid_batch_reason(&batch, segment.base) {
                break Some((pos, reason));
            }
            let header = &batch.header;
            if role != SegmentRole::Durable
                && let Some(reason) = self.find_risen_field(header, expected, &mut scanner, next_base)?
            {
                break Some((pos, reason));
            }
            // Leader epochs never decrease. This is a remnant of data that was truncated before a power loss.
            if 0 <= header.partition_leader_epoch && header.partition_leader_epoch < newest_epoch {
                let actual = header.partition_leader_epoch;
                let current = newest_epoch;
                break Some((
                    pos,
                    format!("a batch of leader epoch {actual} follows a batch of leader epoch {current}"),
                ));
            }
            newest_epoch = newest_epoch.max(header.partition_leader_epoch);
            self.assign_epoch(header.partition_leader_epoch, header.base_offset);
            segment.index_batch(
                header,
                pos as u32,
                &mut bytes_since_index,
                self.config.index_interval_bytes,
            )?;
            has_aborts |= EndTxnMarker::from_batch(&batch).is_some_and(|marker| !marker.committed);
            self.report.scanned_bytes += header.size() as u64;
            last_gap = expected..Offset(header.base_offset);
            expected = Offset(header.last_offset()).next();
        };
        self.log_end = expected;
        Ok(ScanResult {
            corruption,
            has_aborts,
            last_gap,
        })
    }

    /// Starts a scan at the beginning of a segment, discarding its indexes.
    ///
    /// After a crash, the active segment's index files are kept if the offset index is empty. The next startup would
    /// scan from here anyway, and recreating two files for each of thousands of short logs would dominate the startup
    /// time.
    fn scan_from_start(
        &self,
        base: Offset,
        sizes: FileSizes,
        trusted: Option<Offset>,
        role: SegmentRole,
    ) -> Result<ScanStart, LogFault> {
        let is_active = role == SegmentRole::Active && trusted.is_some();
        let [_, offsets, times, aborted] = Segment::paths(self.dir, base);
        if !is_active || sizes.index > 0 {
            remove_if_exists(&*self.host.disk, &offsets)?;
            remove_if_exists(&*self.host.disk, &times)?;
        }
        remove_if_exists(&*self.host.disk, &aborted)?;
        let segment = Segment::without_indexes(&self.host.disk, self.dir, base, sizes.log);
        Ok(ScanStart {
            segment: Arc::new(segment),
            position: 0,
            expected: base,
        })
    }

    /// Starts a scan at the last indexed batch before the recovery point, if the indexes up to there are consistent and
    /// the batch is intact. Everything before that batch was synced together with the indexes.
    fn scan_from_index(
        &self,
        base: Offset,
        sizes: FileSizes,
        recovery_point: Offset,
    ) -> Result<Option<ScanStart>, LogFault> {
        if recovery_point <= base || sizes.index == 0 {
            return Ok(None);
        }
        // The replay that follows rebuilds the transaction index.
        let segment = Segment::on_disk(
            &self.host.disk,
            self.dir,
            base,
            FileSizes {
                txn_index: 0,
                ..sizes
            },
        );
        segment.txn_index.truncate_file()?;
        let relative = u32::try_from(recovery_point.0 - base.0).unwrap_or(u32::MAX);
        let entry = {
            let mut indexes = segment.indexes_mut();
            indexes.offsets.load()?;
            indexes.times.load()?;
            let kept = indexes
                .offsets
                .monotonic_prefix_len(|e| (e.relative, e.position), |e| e.relative < relative);
            indexes.offsets.truncate(kept)?;
            let last = indexes.offsets.last()?;
            let Some(entry) = last.filter(|entry| entry.position < sizes.log) else {
                return Ok(None);
            };
            let times = indexes
                .times
                .monotonic_prefix_len(|e| (e.relative, 0), |e| e.relative <= entry.relative);
            indexes.times.truncate(times)?;
            entry
        };
        let found = segment
            .scan(entry.position, sizes.log, ReadAhead::Small)?
            .next_batch();
        let batch = match found {
            Ok(Some((_, batch))) => batch,
            Ok(None) | Err(ScanError::Corrupt { .. }) => return Ok(None),
            Err(ScanError::Fault(fault)) => return Err(fault),
        };
        if batch.check().is_err() || batch.header.last_offset() != base.0 + i64::from(entry.relative) {
            return Ok(None);
        }
        // The max timestamp must not come from batches that are not checked yet.
        segment.set_size(entry.position + batch.bytes.len() as u32);
        segment.max_timestamp()?;
        let expected = Offset(batch.header.base_offset);
        Ok(Some(ScanStart {
            segment: Arc::new(segment),
            position: entry.position,
            expected,
        }))
    }
}

/// Writes the rebuilt offset and time indexes of a durable segment, and frees their memory.
pub(super) fn save_and_unload(segment: &Segment) -> Result<(), LogFault> {
    keep_in_memory_if_full(segment.sync_rebuilt_indexes().and_then(|()| segment.unload()))
}

/// Ignores a full disk, because the log is readable while its indexes are only in memory.
fn keep_in_memory_if_full(written: Result<(), LogFault>) -> Result<(), LogFault> {
    match written {
        Err(fault) if fault.is_retriable() => Ok(()),
        written => written,
    }
}

/// Returns why a complete batch cannot be in the segment, if it cannot.
fn invalid_batch_reason(batch: &Batch, base: Offset) -> Option<String> {
    let first = batch.header.base_offset;
    let last = batch.header.last_offset();
    if let Err(e) = batch.check() {
        return Some(e.to_string());
    }
    if last - base.0 > i64::from(u32::MAX) {
        return Some(format!("a batch has the invalid offset range {first} to {last}"));
    }
    None
}
