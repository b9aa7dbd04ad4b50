//! An answer as the socket sees it: bytes, and slices of files that the kernel sends by itself.
//!
//! Must not: know what the bytes mean, or touch a socket.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use host::File;
use wire::{Encoded, ErrorCounts, Part as WirePart};

use crate::metrics::{Appending, AskedBy};

/// A piece of a segment file.
#[derive(Clone, Debug)]
pub struct FileSlice {
    /// The file; it stays open while somebody sends from it, also when the log deletes it meanwhile.
    pub file: Arc<dyn File>,
    /// Byte position of the first byte.
    pub at: u64,
    /// How many bytes.
    pub size: usize,
}

/// One part of an answer.
#[derive(Clone, Debug)]
pub enum Part {
    /// Bytes in memory.
    Bytes(Bytes),
    /// Bytes of a file.
    File(FileSlice),
}

impl Part {
    /// How many bytes it has.
    pub fn size(&self) -> usize {
        match self {
            Part::Bytes(bytes) => bytes.len(),
            Part::File(slice) => slice.size,
        }
    }

    /// What is left behind so many of them.
    pub fn behind(&self, size: usize) -> Part {
        match self {
            Part::Bytes(bytes) => Part::Bytes(bytes.slice(size..)),
            Part::File(slice) => Part::File(FileSlice {
                file: Arc::clone(&slice.file),
                at: slice.at + size as u64,
                size: slice.size - size,
            }),
        }
    }
}

/// A whole answer, its length prefix included.
#[derive(Clone, Debug)]
pub struct Response {
    parts: Vec<Part>,
    /// Whose request it answers.
    pub asked_by: AskedBy,
    /// For so long its client is not heard any more: it says so itself.
    pub throttle: Duration,
    /// What the lanes did for it, where it answers a Produce.
    pub appending: Option<Box<Appending>>,
    errors: ErrorCounts,
}

impl Response {
    /// An encoded message without records in files.
    pub fn plain(encoded: Encoded) -> Response {
        Response::with_slices(encoded, &[])
    }

    /// Bytes that are no message, with their length before them: a token, as old clients want it.
    pub fn bare(bytes: &[u8]) -> Response {
        let size = u32::try_from(bytes.len()).expect("a token is no longer than a frame");
        let framed = [&size.to_be_bytes(), bytes].concat();
        Response {
            parts: vec![Part::Bytes(framed.into())],
            asked_by: AskedBy::Client,
            throttle: Duration::ZERO,
            appending: None,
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
                WirePart::Bytes(bytes) => Part::Bytes(bytes),
                WirePart::Slot { id, size } => {
                    let slice = slices.get(id as usize).expect("every slot was made from a slice");
                    assert_eq!(slice.size, size, "a slot is as long as its slice");
                    Part::File(slice.clone())
                }
            })
            .collect();
        Response {
            parts,
            asked_by: AskedBy::Client,
            throttle: Duration::ZERO,
            appending: None,
            errors,
        }
    }

    /// The same answer to somebody else.
    pub fn asked_by(self, asked_by: AskedBy) -> Response {
        Response { asked_by, ..self }
    }

    /// The same answer, after which its client is not heard for a while.
    pub fn throttled(self, throttle: Duration) -> Response {
        Response { throttle, ..self }
    }

    /// The same answer, of which it is known what the lanes did for it.
    pub fn after(self, appending: Appending) -> Response {
        let appending = Some(Box::new(appending));
        Response { appending, ..self }
    }

    /// The error codes in it.
    pub fn errors(&self) -> &ErrorCounts {
        &self.errors
    }

    /// What it takes until it is sent; pieces of files take nothing.
    pub fn bytes_in_memory(&self) -> usize {
        let sizes = self.parts.iter().map(|part| match part {
            Part::Bytes(bytes) => bytes.len(),
            Part::File(_) => 0,
        });
        sizes.sum()
    }

    /// Its parts in order.
    pub fn parts(&self) -> &[Part] {
        &self.parts
    }
}
