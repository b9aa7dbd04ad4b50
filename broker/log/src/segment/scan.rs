//! Walking over the batches of a segment file, front to back.
//!
//! Must not: trust a length. A batch that does not lie wholly in the file is damage, never an allocation.

use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use host::File;
use wire::batch::{Batch, BatchError, BatchHeader, HEADER_SIZE};

use crate::errors::LogFault;
use ids::Offset;

/// How far ahead of what is asked for the file is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReadAhead {
    /// A few small batches: for looking something up.
    Small,
    /// Many: for reading everything.
    Large,
    /// As is configured.
    Bytes(u32),
}

impl ReadAhead {
    fn size_bytes(self) -> u64 {
        match self {
            // Twice the default distance of index entries.
            ReadAhead::Small => 8 * 1024,
            ReadAhead::Large => 256 * 1024,
            ReadAhead::Bytes(size_bytes) => size_bytes.into(),
        }
    }
}

/// Why a scan stopped before the end.
#[derive(Debug)]
pub(crate) enum ScanError {
    /// The bytes at this position are no batch.
    Corrupt {
        path: PathBuf,
        position: u64,
        reason: String,
    },
    /// The disk failed.
    Fault(LogFault),
}

impl ScanError {
    /// The same as a fault, for callers that did not expect damage.
    pub(crate) fn into_fault(self) -> LogFault {
        match self {
            ScanError::Fault(fault) => fault,
            ScanError::Corrupt {
                path,
                position,
                reason,
            } => LogFault::Corrupt {
                path,
                position,
                reason,
            },
        }
    }
}

/// A batch's header and where the batch begins.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LocatedHeader {
    pub position: u64,
    pub header: BatchHeader,
}

/// The batches of a file between two positions.
#[doc(alias = "FileLogInputStream")]
pub(crate) struct BatchScanner {
    file: Arc<dyn File>,
    path: PathBuf,
    position: u64,
    end: u64,
    read_ahead: ReadAhead,
    buffer: Bytes,
    buffer_position: u64,
}

impl BatchScanner {
    /// The batches from the one that begins at `at` to the end of the file at `end`.
    pub(crate) fn new(
        file: Arc<dyn File>,
        path: PathBuf,
        position: u64,
        end: u64,
        read_ahead: ReadAhead,
    ) -> BatchScanner {
        BatchScanner {
            file,
            path,
            position,
            end,
            read_ahead,
            buffer: Bytes::new(),
            buffer_position: position,
        }
    }

    /// Where the next batch begins.
    pub(crate) fn position(&self) -> u64 {
        self.position
    }

    /// The next batch's header; the batch is known to lie wholly in the file.
    pub(crate) fn next_header(&mut self) -> Result<Option<LocatedHeader>, ScanError> {
        let found = self.peek()?;
        if let Some(found) = &found {
            self.position += found.header.size() as u64;
        }
        Ok(found)
    }

    /// The offset behind the last batch, `base` where there is none. Nothing where a batch is damaged or steps back.
    pub(crate) fn end(mut self, base: Offset) -> Result<Option<Offset>, LogFault> {
        let mut end = base;
        loop {
            match self.next_header() {
                Ok(None) => return Ok(Some(end)),
                Ok(Some(found)) if found.header.base_offset < end.0 => return Ok(None),
                Ok(Some(found)) => end = Offset(found.header.last_offset()).next(),
                Err(ScanError::Corrupt { .. }) => return Ok(None),
                Err(ScanError::Fault(fault)) => return Err(fault),
            }
        }
    }

    /// The next batch with all its bytes. The checksum is not looked at.
    pub(crate) fn next_batch(&mut self) -> Result<Option<(u64, Batch)>, ScanError> {
        let Some(found) = self.peek()? else {
            return Ok(None);
        };
        let size = found.header.size();
        let bytes = self.bytes(found.position, size)?;
        self.position += size as u64;
        Ok(Some((
            found.position,
            Batch {
                header: found.header,
                bytes,
            },
        )))
    }

    fn peek(&mut self) -> Result<Option<LocatedHeader>, ScanError> {
        let (position, remaining) = (self.position, self.end.saturating_sub(self.position));
        if remaining == 0 {
            return Ok(None);
        }
        if remaining < HEADER_SIZE as u64 {
            return Err(self.corrupt(format!(
                "only {remaining} bytes remain, too few for a batch header"
            )));
        }
        let header = BatchHeader::parse(&self.bytes(position, HEADER_SIZE)?)
            .map_err(|e: BatchError| self.corrupt(e.to_string()))?;
        if remaining < header.size() as u64 {
            return Err(self.corrupt(format!(
                "the batch has {} bytes, but only {remaining} remain in the file",
                header.size()
            )));
        }
        Ok(Some(LocatedHeader { position, header }))
    }

    fn corrupt(&self, reason: String) -> ScanError {
        ScanError::Corrupt {
            path: self.path.clone(),
            position: self.position,
            reason,
        }
    }

    /// `size` bytes at `at`, which the caller knows to be in the file.
    fn bytes(&mut self, position: u64, size: usize) -> Result<Bytes, ScanError> {
        let buffered_to = self.buffer_position + self.buffer.len() as u64;
        if position < self.buffer_position || buffered_to < position + size as u64 {
            let cancel_token = self
                .read_ahead
                .size_bytes()
                .max(size as u64)
                .min(self.end - position);
            let mut bytes = vec![0; usize::try_from(cancel_token).unwrap_or(size)];
            self.file
                .read_exact_at(&mut bytes, position)
                .map_err(|e| ScanError::Fault(LogFault::io("read", &self.path)(e)))?;
            self.buffer = Bytes::from(bytes);
            self.buffer_position = position;
        }
        let start = (position - self.buffer_position) as usize;
        Ok(self.buffer.slice(start..start + size))
    }
}
