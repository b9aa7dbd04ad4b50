//! Reads for consumers, which leave out the empty batches that compaction keeps for replicas (L-40).
//!
//! Clients mishandle empty batches: kafka-go panics on two in a row, and kafka-python 2.0 fails on a response that has
//! nothing else. This module must not scan the part of a log that cannot have any.

use ids::Offset;

use super::file_slice::FileSlice;
use super::view::{FirstBatch, LogSnapshot, ReadView};
use crate::errors::ReadError;
use crate::segment::{ReadAhead, ScanError};

/// What a consumer gets when only empty batches are ahead of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EmptyTail {
    /// The last empty batch, which moves the consumer's position to the end. Kafka Connect and Kafka Streams wait for that.
    LastBatch,
    /// Nothing, until another record is written.
    Hidden,
}

/// The batches ahead of a reader.
enum Ahead {
    /// A read from this offset starts with a batch that has records, if there is any batch.
    Records(Offset),
    /// All batches are empty. The last one starts at this offset.
    OnlyEmpty(Offset),
}

impl ReadView {
    /// Like [`ReadView::read`], but without empty batches.
    ///
    /// # Errors
    /// As for [`ReadView::read`].
    pub fn read_for_consumer(
        &self,
        from: Offset,
        upto: Offset,
        max_bytes: u32,
        first: FirstBatch,
        tail: EmptyTail,
    ) -> Result<Option<FileSlice>, ReadError> {
        self.read_in_range(from, |snapshot| {
            let upto = snapshot.end_for_consumers(from, upto);
            if snapshot.empty_batches_below <= from {
                return snapshot.read(from, upto, max_bytes, first);
            }
            match (snapshot.look_ahead(from, upto)?, tail) {
                (Ahead::Records(from), _) => {
                    let slice = snapshot.read(from, upto, max_bytes, first)?;
                    slice
                        .map(|slice| snapshot.without_empty_batches(slice))
                        .transpose()
                }
                (Ahead::OnlyEmpty(last), EmptyTail::LastBatch) => snapshot.read(last, upto, max_bytes, first),
                (Ahead::OnlyEmpty(_), EmptyTail::Hidden) => Ok(None),
            }
        })
    }
}

impl LogSnapshot {
    fn look_ahead(&self, from: Offset, upto: Offset) -> Result<Ahead, ScanError> {
        let mut next = from;
        let mut ahead = Ahead::Records(from);
        while let Some((index, start)) = self.find(next)? {
            let scanner =
                self.segments[index].scan(start.position, self.segment_size(index), ReadAhead::Small);
            let mut scanner = scanner.map_err(ScanError::Fault)?;
            while let Some(found) = scanner.next_header()? {
                if found.header.record_count > 0 && found.header.last_offset() < upto.0 {
                    return Ok(Ahead::Records(next));
                }
                // No read returns this batch, so nothing else would notice that its header is damaged.
                scanner.seek(found.position);
                scanner.next_verified_batch(self.expectation(index), next.min(start.base))?;
                if upto.0 <= found.header.last_offset() {
                    return Ok(ahead);
                }
                ahead = Ahead::OnlyEmpty(Offset(found.header.base_offset));
                next = Offset(found.header.last_offset()).next().max(next.next());
            }
        }
        Ok(ahead)
    }

    fn without_empty_batches(&self, mut slice: FileSlice) -> Result<FileSlice, ScanError> {
        let index = self.segment_index(slice.base_offset);
        let end = slice.end();
        let scanner =
            self.segments[index].scan(slice.position as u32, self.segment_size(index), ReadAhead::Small);
        let mut scanner = scanner.map_err(ScanError::Fault)?;
        while scanner.position() < end {
            match scanner.next_header() {
                Ok(Some(found)) if found.header.base_offset < self.empty_batches_below.0 => {
                    if found.header.record_count == 0 {
                        slice.leave_out(found.position..scanner.position().min(end));
                    }
                }
                // The consumer gets the batches before a corrupt one, and an error when it reaches that one.
                Ok(_) | Err(ScanError::Corrupt { .. }) => break,
                Err(fault) => return Err(fault),
            }
        }
        Ok(slice)
    }
}
