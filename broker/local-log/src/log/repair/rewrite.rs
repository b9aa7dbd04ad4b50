//! Writes the new segments of a repair, with all of their indexes, and reads them back from the disk.

use std::collections::VecDeque;
use std::ops::ControlFlow;
use std::sync::Arc;

use host::{File, OpenMode};
use ids::{LeaderEpoch, Offset};
use wire::batch::{Attributes, Batch, BatchHeader, HEADER_SIZE};

use super::job::SegmentRepair;
use crate::cleaner::{SegmentReplacement, SegmentWriter, SourceSegment, Throttler};
use crate::errors::{CleaningError, LogFault};
use crate::files::{CLEANED, with_suffix};
use crate::producer_state::{ProducerStateTable, replay};
use crate::segment::{Cursor, DamagedRange, Expectation, ScanError, Verifier};

const WRITE_BUFFER_BYTES: u32 = 512 << 10;

/// The output of a repair. Its methods block on the disk.
pub struct SegmentRewrite {
    output: Output,
    repair: Arc<SegmentRepair>,
    /// The old segments that have yet to be copied, with their damaged ranges.
    sources: VecDeque<(usize, Vec<DamagedRange>)>,
    /// The file and the next batch of the first of them.
    reading: Option<(Arc<dyn File>, Cursor)>,
}

struct Output {
    writer: SegmentWriter,
    /// The state before the next batch, from which the transaction index follows.
    producers: ProducerStateTable,
    restored: VecDeque<Batch>,
    end: Offset,
}

impl SegmentRewrite {
    /// Creates the first file.
    ///
    /// # Errors
    /// I/O errors.
    pub fn new(repair: Arc<SegmentRepair>) -> Result<SegmentRewrite, CleaningError> {
        let snapshot = &repair.snapshot;
        let base = repair.offsets().start;
        let producers = repair.reading(snapshot.producers_before(repair.indexes.start))?;
        repair.target.remove_leftovers()?;
        let mut writer = SegmentWriter::new(repair.target.clone(), base)?;
        writer.is_changed = true;
        writer
            .old
            .extend(repair.indexes.clone().map(|index| SourceSegment {
                segment: Arc::clone(&snapshot.segments[index]),
                end: snapshot.segment_end(index),
                epochs: Arc::clone(&snapshot.epochs),
            }));
        Ok(SegmentRewrite {
            output: Output {
                writer,
                producers,
                restored: repair.restored.clone().into(),
                end: base,
            },
            sources: repair.kept.clone().into(),
            reading: None,
            repair,
        })
    }

    /// Adds batches of a missing range, after the log's own batches before them.
    ///
    /// # Errors
    /// I/O errors, new damage, or a cancellation.
    pub fn append(&mut self, batches: &[Batch]) -> Result<(), CleaningError> {
        for batch in batches {
            self.copy_below(Offset(batch.header.base_offset))?;
            self.output.append(&self.repair, batch)?;
        }
        Ok(())
    }

    /// Adds the rest of the log's own batches, and makes the files durable.
    ///
    /// # Errors
    /// As for [`Self::append`]. `Corrupt` may also name a new file, if the disk has not stored what was written.
    pub fn finish(mut self) -> Result<SegmentReplacement, CleaningError> {
        let repair = Arc::clone(&self.repair);
        self.copy_below(repair.offsets().end)?;
        self.output.append_restored_below(&repair, repair.offsets().end)?;
        let log_end = repair.snapshot.bounds.log_end;
        if self.output.end < log_end && repair.offsets().end == log_end {
            // Without a last batch, no consumer or follower could reach the end of the log.
            let last = Offset(log_end.0 - 1);
            let epoch = repair.snapshot.epochs.epoch_for_offset(last);
            self.output.write(&repair, &empty_batch(last, epoch))?;
        }
        let replacement = repair.with_throttler(|throttler| self.output.writer.finish(throttler))?;
        let replacement = replacement.expect("a writer that has changed something must have a result");
        verify_written(&repair, &replacement)?;
        Ok(replacement)
    }

    fn copy_below(&mut self, end: Offset) -> Result<(), CleaningError> {
        let repair = Arc::clone(&self.repair);
        while let Some((index, damaged)) = self.sources.front() {
            let segment = &repair.snapshot.segments[*index];
            let damaged_bytes: usize = damaged.iter().map(|range| range.positions.len()).sum();
            if damaged_bytes < segment.size() as usize {
                let (file, cursor) = match &mut self.reading {
                    Some(reading) => reading,
                    None => {
                        let file = segment.log.open_direct().or_else(|_| segment.log.get_uncached());
                        let start = Cursor {
                            position: 0,
                            offset: segment.base,
                        };
                        self.reading.insert((repair.reading(file)?, start))
                    }
                };
                let expectation = repair.snapshot.expectation(*index);
                let mut verifier = Verifier::new(&**file, segment.log.path(), segment.size(), expectation);
                while cursor.position < segment.size() {
                    if let Some(range) = damaged
                        .iter()
                        .find(|range| range.positions.start == cursor.position)
                    {
                        cursor.position = range.positions.end;
                        cursor.offset = range.offsets.end;
                        continue;
                    }
                    if end <= cursor.offset {
                        return Ok(());
                    }
                    let (batch, next) = repair.reading(read_batch(&mut verifier, *cursor))?;
                    if end.0 <= batch.header.base_offset {
                        cursor.offset = Offset(batch.header.base_offset);
                        return Ok(());
                    }
                    if !repair.is_missing(&batch) {
                        self.output.append(&repair, &batch)?;
                    }
                    *cursor = next;
                }
            }
            self.sources.pop_front();
            self.reading = None;
        }
        Ok(())
    }
}

impl Output {
    fn append(&mut self, repair: &SegmentRepair, batch: &Batch) -> Result<(), CleaningError> {
        self.append_restored_below(repair, Offset(batch.header.base_offset))?;
        self.write(repair, batch)
    }

    fn append_restored_below(&mut self, repair: &SegmentRepair, end: Offset) -> Result<(), CleaningError> {
        while let Some(batch) = self
            .restored
            .pop_front_if(|batch| batch.header.base_offset < end.0)
        {
            if !repair.is_missing(&batch) {
                self.write(repair, &batch)?;
            }
        }
        Ok(())
    }

    fn write(&mut self, repair: &SegmentRepair, batch: &Batch) -> Result<(), CleaningError> {
        let header = &batch.header;
        assert!(
            self.end.0 <= header.base_offset,
            "a repair must write its batches in order"
        );
        self.end = Offset(header.last_offset()).next();
        repair
            .with_throttler(|throttler| self.writer.append(header, &batch.bytes[HEADER_SIZE..], throttler))?;
        let index = Some(self.writer.segment());
        #[cfg(feature = "mutants")]
        let index = if crate::mutants::repair_forgets_aborts() {
            None
        } else {
            index
        };
        Ok(replay(&mut self.producers, header, Some(batch), index)?)
    }
}

impl SegmentRepair {
    /// A gap may still have batches. Those of the other replica take their place.
    fn is_missing(&self, batch: &Batch) -> bool {
        let base = Offset(batch.header.base_offset);
        let last = Offset(batch.header.last_offset());
        (self.missing().iter()).any(|range| range.offsets.start <= last && base < range.offsets.end)
    }

    /// Records new damage that a read of the old segments has met.
    fn reading<T>(&self, read: Result<T, LogFault>) -> Result<T, CleaningError> {
        if self.is_cancelled() {
            return Err(CleaningError::Cancelled);
        }
        if let Err(fault) = &read {
            self.view.suspect_in(&self.snapshot, fault);
        }
        Ok(read?)
    }

    fn with_throttler<T>(&self, write: impl FnOnce(&mut Throttler<'_>) -> T) -> T {
        let mut unlimited = |_| ControlFlow::Continue(());
        write(&mut Throttler::new(
            &mut unlimited,
            &self.target.cancel_token,
            WRITE_BUFFER_BYTES,
        ))
    }
}

/// Returns a batch without records, as compaction leaves them.
fn empty_batch(offset: Offset, epoch: Option<LeaderEpoch>) -> Batch {
    let mut header = BatchHeader {
        base_offset: offset.0,
        length: 0,
        partition_leader_epoch: epoch.map_or(-1, |epoch| epoch.0),
        crc: 0,
        attributes: Attributes::default(),
        last_offset_delta: 0,
        base_timestamp: -1,
        max_timestamp: -1,
        producer_id: -1,
        producer_epoch: -1,
        base_sequence: -1,
        record_count: 0,
    };
    header.update_length_and_checksum(&[]);
    let bytes = header.to_bytes().to_vec().into();
    Batch { header, bytes }
}

fn read_batch(verifier: &mut Verifier<'_>, at: Cursor) -> Result<(Batch, Cursor), LogFault> {
    let header = verifier.header(at).map_err(ScanError::into_fault)?;
    let mut bytes = header.to_bytes().to_vec();
    let next = verifier.verify(at.position, &header, |part| bytes.extend_from_slice(part));
    let next = next.map_err(ScanError::into_fault)?;
    let bytes = bytes.into();
    Ok((Batch { header, bytes }, next))
}

fn verify_written(repair: &SegmentRepair, replacement: &SegmentReplacement) -> Result<(), LogFault> {
    let expectation = Expectation {
        end: repair.offsets().end,
        epochs: &repair.snapshot.epochs,
    };
    for segment in &replacement.new {
        let path = with_suffix(segment.log.path(), CLEANED);
        let file = repair.target.host.disk.open(&path, OpenMode::ReadDirect);
        let file = file.map_err(LogFault::io("open", &path))?;
        let mut verifier = Verifier::new(&*file, &path, segment.size(), expectation);
        let mut cursor = Cursor {
            position: 0,
            offset: segment.base,
        };
        while cursor.position < segment.size() {
            let header = verifier.header(cursor).map_err(ScanError::into_fault)?;
            cursor = (verifier.verify(cursor.position, &header, |_| {})).map_err(ScanError::into_fault)?;
        }
    }
    Ok(())
}
