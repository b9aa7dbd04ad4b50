//! An answer as the socket sees it: bytes, and slices of files that the kernel sends by itself.
//!
//! Must not: know what the bytes mean, or touch a socket.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use host::File;
use wire::{Encoded, ErrorCounts, Part as WirePart};

use crate::metrics::{AppendTimings, Requester};

/// A piece of a segment file.
#[derive(Clone, Debug)]
pub struct FileSlice {
    /// The file; it stays open while somebody sends from it, also when the log deletes it meanwhile.
    pub file: Arc<dyn File>,
    /// Byte position of the first byte.
    pub position: u64,
    /// How many bytes.
    pub size: usize,
}

/// One part of an answer.
#[derive(Clone, Debug)]
pub enum ResponsePart {
    /// Bytes in memory.
    Bytes(Bytes),
    /// Bytes of a file.
    File(FileSlice),
}

impl ResponsePart {
    /// How many bytes it has.
    pub fn size(&self) -> usize {
        match self {
            ResponsePart::Bytes(bytes) => bytes.len(),
            ResponsePart::File(slice) => slice.size,
        }
    }

    /// What is left behind so many of them.
    pub fn skip(&self, size: usize) -> ResponsePart {
        match self {
            ResponsePart::Bytes(bytes) => ResponsePart::Bytes(bytes.slice(size..)),
            ResponsePart::File(slice) => ResponsePart::File(FileSlice {
                file: Arc::clone(&slice.file),
                position: slice.position + size as u64,
                size: slice.size - size,
            }),
        }
    }
}

/// A whole answer, its length prefix included.
#[derive(Clone, Debug)]
pub struct Response {
    parts: Vec<ResponsePart>,
    /// Whose request it answers.
    pub requester: Requester,
    /// For so long its client is not heard any more: it says so itself.
    pub throttle: Duration,
    /// What the lanes did for it, where it answers a Produce.
    pub append_timings: Option<Box<AppendTimings>>,
    errors: ErrorCounts,
}

impl Response {
    /// An encoded message without records in files.
    pub fn new(encoded: Encoded) -> Response {
        Response::with_slices(encoded, &[])
    }

    /// Bytes that are no message, with their length before them: a token, as old clients want it.
    pub fn raw_token(bytes: &[u8]) -> Response {
        let size = u32::try_from(bytes.len()).expect("a token is no longer than a frame");
        let framed = [&size.to_be_bytes(), bytes].concat();
        Response {
            parts: vec![ResponsePart::Bytes(framed.into())],
            requester: Requester::Client,
            throttle: Duration::ZERO,
            append_timings: None,
            errors: ErrorCounts::default(),
        }
    }

    /// An encoded message whose slot `n` is the n-th slice.
    ///
    /// # Panics
    /// When a slot names no slice, or one of another size: the length prefix would be a lie.
    pub fn with_slices(encoded: Encoded, slices: &[FileSlice]) -> Response {
        let errors = encoded.errors().clone();
        let parts = encoded
            .into_parts()
            .into_iter()
            .map(|part| match part {
                WirePart::Bytes(bytes) => ResponsePart::Bytes(bytes),
                WirePart::Slot { id, size } => {
                    let slice = slices.get(id as usize).expect("every slot was made from a slice");
                    assert_eq!(slice.size, size, "a slot is as long as its slice");
                    ResponsePart::File(slice.clone())
                }
            })
            .collect();
        Response {
            parts,
            requester: Requester::Client,
            throttle: Duration::ZERO,
            append_timings: None,
            errors,
        }
    }

    /// The same answer to somebody else.
    pub fn requester(self, requester: Requester) -> Response {
        Response { requester, ..self }
    }

    /// The same answer, after which its client is not heard for a while.
    pub fn with_throttle(self, throttle: Duration) -> Response {
        Response { throttle, ..self }
    }

    /// The same answer, of which it is known what the lanes did for it.
    pub fn with_append_timings(self, append_timings: AppendTimings) -> Response {
        let append_timings = Some(Box::new(append_timings));
        Response {
            append_timings,
            ..self
        }
    }

    /// The error codes in it.
    pub fn errors(&self) -> &ErrorCounts {
        &self.errors
    }

    /// What it takes until it is sent; pieces of files take nothing.
    pub fn bytes_in_memory(&self) -> usize {
        let sizes = self.parts.iter().map(|part| match part {
            ResponsePart::Bytes(bytes) => bytes.len(),
            ResponsePart::File(_) => 0,
        });
        sizes.sum()
    }

    /// Its parts in order.
    pub fn parts(&self) -> &[ResponsePart] {
        &self.parts
    }
}
