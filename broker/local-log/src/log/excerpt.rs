//! Reads closed segments for their copy to the object store. These reads block, and may run on any thread.

use std::ops::Range;

use bytes::Bytes;
use ids::Offset;
use wire::batch::{BatchHeader, checksum};

use super::sidecar_files::read_snapshot;
use super::view::{LogSnapshot, ReadView};
use crate::errors::LogFault;
use crate::files::file_name;
use crate::leader_epoch_cache::LeaderEpochCache;
use crate::producer_state::{ProducerStateTable, replay_from, snapshot};
use crate::segment::{AbortedTxn, Expectation, ScanError};

/// The part of a log from some offset on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LogTail {
    pub size_bytes: u64,
    /// The segment that contains the offset, if it is closed and ends at or below the last stable offset.
    pub closed: Option<ClosedSegment>,
}

/// A segment that may be copied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClosedSegment {
    pub largest_timestamp: i64,
    /// The size of all later segments.
    pub newer_bytes: u64,
}

/// Consecutive batches of one closed segment, and everything else that their readers need.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogExcerpt {
    pub offsets: Range<Offset>,
    /// Whole batches with valid checksums. Batches that compaction has emptied are left out.
    pub batches: Bytes,
    /// The segment's age for retention, which applies if the batches have no timestamps.
    pub largest_timestamp: i64,
    /// Every aborted transaction that overlaps the offsets. A diskless log can abort more of them later.
    pub aborted: Vec<AbortedTxn>,
    pub epochs: LeaderEpochCache,
    /// The producer state after the batches. Empty unless they end their segment.
    pub producer_snapshot: Bytes,
}

impl ReadView {
    /// Describes the local log from `from` on.
    ///
    /// # Errors
    /// I/O errors.
    pub fn tail(&self, from: Offset) -> Result<LogTail, LogFault> {
        self.with_snapshot(|log| {
            let index = log.segment_index(from);
            let segment = &log.segments[index];
            let size = log.segment_size(index);
            let position = if from <= segment.base {
                0
            } else {
                segment.find(from, size)?.map_or(size, |batch| batch.position)
            };
            let newer_bytes = (index + 1..log.segments.len())
                .map(|later| u64::from(log.segment_size(later)))
                .sum();
            let timestamp = log
                .copyable_end(from)
                .map(|_| segment.largest_timestamp())
                .transpose();
            Ok(LogTail {
                size_bytes: u64::from(size - position) + newer_bytes,
                closed: timestamp
                    .map_err(ScanError::Fault)?
                    .map(|largest_timestamp| ClosedSegment {
                        largest_timestamp,
                        newer_bytes,
                    }),
            })
        })
    }

    /// Returns the number and the size of the closed segments that have records at or after `from`. It reads no file.
    pub fn closed_segments_from(&self, from: Offset) -> (usize, u64) {
        let log = self.current.load();
        let closed = &log.segments[log.segment_index(from)..log.segments.len() - 1];
        (
            closed.len(),
            closed.iter().map(|segment| u64::from(segment.size())).sum(),
        )
    }

    /// Returns the producer snapshot at `offset`, or `None` unless a segment starts there.
    ///
    /// # Errors
    /// I/O errors.
    pub fn producer_snapshot_at(&self, offset: Offset) -> Result<Option<Bytes>, LogFault> {
        self.with_snapshot(|log| {
            let index = log.segment_index(offset);
            if log.segments[index].base != offset {
                return Ok(None);
            }
            let producers = log.producers_before(index).map_err(ScanError::Fault)?;
            Ok(Some(snapshot::encode(&producers).into()))
        })
    }

    /// Reads up to `max_bytes`, or one larger batch. Returns `None` unless `from` is in a segment that may be copied.
    ///
    /// # Errors
    /// I/O errors; `Corrupt` if a batch is damaged.
    pub fn excerpt(&self, from: Offset, max_bytes: u32) -> Result<Option<LogExcerpt>, LogFault> {
        self.with_snapshot(|log| {
            log.copyable_end(from)
                .map(|end| log.excerpt(from..end, max_bytes))
                .transpose()
        })
    }
}

impl LogSnapshot {
    fn copyable_end(&self, from: Offset) -> Option<Offset> {
        let end = self.segments.get(self.segment_index(from) + 1)?.base;
        // An open transaction must not keep a diskless log's records in the write-ahead log.
        let stable = if self.is_diskless {
            self.bounds.high_watermark
        } else {
            self.bounds.last_stable
        };
        #[cfg(feature = "mutants")]
        let stable = if crate::mutants::copied_past_last_stable() {
            self.bounds.high_watermark
        } else {
            stable
        };
        (self.segments[0].base <= from && end <= stable && self.gaps.is_none()).then_some(end)
    }

    fn excerpt(&self, offsets: Range<Offset>, max_bytes: u32) -> Result<LogExcerpt, ScanError> {
        let index = self.segment_index(offsets.start);
        let (batches, end) =
            read_checked(self, index, &offsets, max_bytes, |header| header.record_count > 0)?;
        if !self.is_diskless {
            self.verify_txn_indexes(index, end)?;
        }
        let mut epochs = (*self.epochs).clone();
        let _ = (
            epochs.truncate_from_end(end),
            epochs.truncate_from_start(offsets.start),
        );
        Ok(LogExcerpt {
            offsets: offsets.start..end,
            batches,
            largest_timestamp: self.segments[index]
                .largest_timestamp()
                .map_err(ScanError::Fault)?,
            // Nothing adds aborts to a tiered segment later. After a restart, the last stable offset can have passed a
            // transaction whose marker is still above the high watermark.
            aborted: if self.is_diskless {
                self.committed_aborts(offsets.start, end)?
            } else {
                self.aborted_entries(offsets.start, end)?
            },
            epochs,
            producer_snapshot: if end == offsets.end {
                snapshot::encode(&self.producers_before(index + 1).map_err(ScanError::Fault)?).into()
            } else {
                Bytes::new()
            },
        })
    }

    /// Verifies the transaction indexes from which the aborts of the offsets below `end` are read.
    fn verify_txn_indexes(&self, first: usize, end: Offset) -> Result<(), LogFault> {
        for segment in &self.segments[first..] {
            let entries = segment.txn_index.verified_entries()?;
            if entries.iter().any(|entry| end <= entry.last_stable) {
                break;
            }
        }
        Ok(())
    }

    /// A marker above the high watermark may still be lost, and then written again at another offset.
    pub(super) fn committed_aborts(&self, from: Offset, upto: Offset) -> Result<Vec<AbortedTxn>, ScanError> {
        let mut aborted = self.aborted_entries(from, upto)?;
        aborted.retain(|transaction| transaction.last_offset < self.bounds.high_watermark);
        Ok(aborted)
    }

    /// Returns the producer state at the base offset of a segment. It is rebuilt if a crash has lost that snapshot.
    pub(super) fn producers_before(&self, index: usize) -> Result<ProducerStateTable, LogFault> {
        let mut producers = ProducerStateTable::default();
        let mut from = self.segments[0].base;
        for segment in self.segments[..=index].iter().rev() {
            let path = segment
                .log
                .path()
                .with_file_name(file_name(segment.base, ".snapshot"));
            let snapshot = match read_snapshot(&**segment.log.disk(), &path) {
                Err(fault) if fault.is_damage() => None,
                read => read?,
            };
            if let Some(loaded) = snapshot {
                producers = loaded;
                from = segment.base;
                break;
            }
        }
        if from < self.segments[index].base {
            replay_from(&self.segments[..index], &mut producers, from, Offset(i64::MAX))?;
        }
        Ok(producers)
    }
}

/// Returns the first batches of `offsets`, which end within the segment, and the offset at which the next read continues.
pub(super) fn read_checked(
    log: &LogSnapshot,
    index: usize,
    offsets: &Range<Offset>,
    max_bytes: u32,
    is_kept: impl Fn(&BatchHeader) -> bool,
) -> Result<(Bytes, Offset), ScanError> {
    let segment = &log.segments[index];
    let expectation = Expectation {
        end: offsets.end,
        epochs: &log.epochs,
    };
    let Some(first) = segment.find_for_reader(offsets.start, segment.size())? else {
        return Ok((Bytes::new(), offsets.end));
    };
    let rest = segment.size() - first.position;
    let mut bytes = vec![0; rest.min(max_bytes).max(first.size) as usize];
    let read = segment.log.get().and_then(|file| {
        file.read_exact_at(&mut bytes, first.position.into())
            .map_err(LogFault::io("read", segment.log.path()))
    });
    read.map_err(ScanError::Fault)?;
    let mut position = 0;
    let mut kept = 0;
    let mut next = first.base;
    while let Ok(header) = BatchHeader::parse(&bytes[position..])
        && let Some(batch) = bytes.get(position..position + header.size())
        && checksum(batch) == header.crc
        && expectation.check(&header, next).is_ok()
        && (header.base_offset == next.0
            || position + header.size() == rest as usize
            || is_followed_in_order(&header, &bytes[position + header.size()..]))
    {
        if is_kept(&header) {
            if kept < position {
                bytes.copy_within(position..position + header.size(), kept);
            }
            kept += header.size();
        }
        position += header.size();
        next = Offset(header.last_offset()).next();
    }
    // The excerpt ends before a damaged batch, so the next read starts with it.
    if position == 0 {
        return Err(ScanError::Corrupt {
            path: segment.log.path().to_owned(),
            position: first.position.into(),
            reason: "the batch has a wrong checksum, offset or leader epoch".to_owned(),
        });
    }
    bytes.truncate(kept);
    Ok((
        bytes.into(),
        if position == rest as usize {
            offsets.end
        } else {
            next
        },
    ))
}

/// Returns true if the next batch confirms the base offset of one that follows a gap.
fn is_followed_in_order(header: &BatchHeader, following: &[u8]) -> bool {
    BatchHeader::parse(following).is_ok_and(|next| header.last_offset() < next.base_offset)
}
