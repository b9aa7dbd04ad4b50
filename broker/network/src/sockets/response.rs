//! A response as the socket sees it: bytes in memory, and file slices that the kernel sends directly.
//!
//! This module must not know what the bytes mean, or touch a socket.

use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use broker_metrics::{AppendTimings, Requester};
use bytes::Bytes;
use host::File;
use local_log::SliceCheck;
use wire::{Encoded, ErrorCounts, Part as WirePart};

/// A byte range of a segment file.
#[derive(Clone, Debug)]
pub struct FileSlice {
    /// The file. It stays open until it is sent, even if the log deletes it meanwhile.
    pub file: Arc<dyn File>,
    pub position: u64,
    pub size: usize,
    pub check: Option<Arc<SliceCheck>>,
}

impl FileSlice {
    /// Makes sure that the page cache has these positions of the file as they were when the log checked them.
    pub(super) fn confirm(&self, positions: Range<u64>) -> io::Result<()> {
        (self.check.as_ref()).map_or(Ok(()), |check| check.confirm(&*self.file, positions))
    }

    /// Fills `into` with the bytes after the first `skipped`.
    pub(super) fn copy_to(&self, into: &mut [u8], skipped: usize) -> io::Result<()> {
        let start = self.position + skipped as u64;
        self.file.read_exact_at(into, start)?;
        self.confirm(start..start + into.len() as u64)
    }
}

/// One part of a response.
#[derive(Clone, Debug)]
pub enum ResponsePart {
    /// Bytes in memory.
    Bytes(Bytes),
    /// Bytes of a file.
    File(FileSlice),
}

impl ResponsePart {
    /// Returns the size in bytes.
    pub fn size(&self) -> usize {
        match self {
            ResponsePart::Bytes(bytes) => bytes.len(),
            ResponsePart::File(slice) => slice.size,
        }
    }

    /// Returns the part without its first `size` bytes.
    pub fn skip(&self, size: usize) -> ResponsePart {
        match self {
            ResponsePart::Bytes(bytes) => ResponsePart::Bytes(bytes.slice(size..)),
            ResponsePart::File(slice) => ResponsePart::File(FileSlice {
                file: Arc::clone(&slice.file),
                position: slice.position + size as u64,
                size: slice.size - size,
                check: slice.check.clone(),
            }),
        }
    }
}

/// A complete response, including its length prefix.
#[derive(Clone, Debug)]
pub struct Response {
    parts: Vec<ResponsePart>,
    pub requester: Requester,
    /// The throttle time in the response, for which the connection is muted.
    pub throttle: Duration,
    /// Set for a Produce response.
    pub append_timings: Option<Box<AppendTimings>>,
    errors: ErrorCounts,
}

impl Response {
    /// Wraps an encoded message that has no file slices.
    pub fn new(encoded: Encoded) -> Response {
        Response::with_slices(encoded, &[])
    }

    /// Returns the frame if it is in one buffer, as every response without records is.
    pub fn single_buffer(&self) -> Option<Bytes> {
        match &self.parts[..] {
            [ResponsePart::Bytes(frame)] => Some(frame.clone()),
            _ => None,
        }
    }

    /// Wraps an encoded message whose slot `n` refers to `slices[n]`.
    ///
    /// # Panics
    /// If a slot has no slice or a different size, because the length prefix would be wrong.
    pub fn with_slices(encoded: Encoded, slices: &[local_log::FileSlice]) -> Response {
        let errors = encoded.errors().clone();
        let encoded = encoded.into_parts();
        let mut parts = Vec::with_capacity(encoded.len());
        for part in encoded {
            match part {
                WirePart::Bytes(bytes) => parts.push(ResponsePart::Bytes(bytes)),
                WirePart::Slot { id, size } => {
                    let slice = slices
                        .get(id as usize)
                        .expect("every slot must have been made from a slice");
                    assert_eq!(
                        slice.size_bytes as usize, size,
                        "a slot must be as long as its slice"
                    );
                    parts.extend(slice.ranges().map(|range| {
                        ResponsePart::File(FileSlice {
                            file: Arc::clone(&slice.file),
                            position: range.start,
                            size: (range.end - range.start) as usize,
                            check: slice.check.clone(),
                        })
                    }));
                }
            }
        }
        Response {
            parts,
            requester: Requester::Client,
            throttle: Duration::ZERO,
            append_timings: None,
            errors,
        }
    }

    /// Sets the requester, for metrics.
    pub fn requester(self, requester: Requester) -> Response {
        Response { requester, ..self }
    }

    /// Sets the time for which the connection is muted after this response.
    pub fn with_throttle(self, throttle: Duration) -> Response {
        Response { throttle, ..self }
    }

    /// Attaches the append timings of a Produce.
    pub fn with_append_timings(self, append_timings: AppendTimings) -> Response {
        let append_timings = Some(Box::new(append_timings));
        Response {
            append_timings,
            ..self
        }
    }

    /// Returns the counts of the error codes in the response.
    pub fn errors(&self) -> &ErrorCounts {
        &self.errors
    }

    /// Returns the memory held until the response is sent. File slices use none.
    pub fn bytes_in_memory(&self) -> usize {
        let sizes = self.parts.iter().map(|part| match part {
            ResponsePart::Bytes(bytes) => bytes.len(),
            ResponsePart::File(_) => 0,
        });
        sizes.sum()
    }

    /// Returns the parts in order.
    pub fn parts(&self) -> &[ResponsePart] {
        &self.parts
    }
}
