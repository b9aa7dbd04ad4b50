//! Record batches as a message field, and the parts of an encoded message.
//!
//! Records are the bulk of the traffic and are never copied: decoding yields slices of the received frame, and encoding
//! leaves gaps that the caller fills, for instance by `sendfile` from a segment.

use bytes::{Bytes, BytesMut};

use crate::error_counts::ErrorCounts;

/// The record batches of one partition, as a field of a message.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum Records {
    /// A null field.
    #[default]
    Null,
    /// Batches in memory. Decoded ones are a slice of the frame.
    Bytes(Bytes),
    /// A gap of `size` bytes in the encoded message; comes out as [`Part::Slot`] with the same `id`.
    Slot {
        /// The sender's identifier for the bytes that fill the gap.
        id: u32,
        /// The exact number of bytes that the sender must send.
        size: usize,
    },
}

impl Records {
    /// Returns the size in bytes, or 0 for null.
    pub fn size(&self) -> usize {
        match self {
            Records::Null => 0,
            Records::Bytes(bytes) => bytes.len(),
            Records::Slot { size, .. } => *size,
        }
    }

    /// Returns the batches if they are in memory.
    pub fn bytes(&self) -> Option<&Bytes> {
        match self {
            Records::Bytes(bytes) => Some(bytes),
            Records::Null | Records::Slot { .. } => None,
        }
    }
}

impl From<Bytes> for Records {
    fn from(bytes: Bytes) -> Records {
        Records::Bytes(bytes)
    }
}

/// A chunk of an encoded message. Parts are sent in order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Part {
    /// Bytes in memory.
    Bytes(Bytes),
    /// The bytes of a [`Records::Slot`].
    Slot {
        /// The slot's id.
        id: u32,
        /// Its size in bytes.
        size: usize,
    },
}

/// An encoded message, as an ordered list of parts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Encoded {
    pub(crate) parts: Vec<Part>,
    pub(crate) size: usize,
    pub(crate) errors: ErrorCounts,
}

impl Encoded {
    /// The size in bytes, slots included.
    pub fn size(&self) -> usize {
        self.size
    }

    /// Returns the counts of the error codes in the message.
    pub fn errors(&self) -> &ErrorCounts {
        &self.errors
    }

    /// Returns the parts in order. Adjacent `Bytes` parts occur only around large records.
    pub fn into_parts(self) -> Vec<Part> {
        self.parts
    }

    /// Returns the message as one buffer, copying if it has several parts.
    ///
    /// # Panics
    /// If a part is a slot, whose bytes are not in the message.
    pub fn into_bytes(mut self) -> Bytes {
        if let [Part::Bytes(_)] = self.parts.as_slice()
            && let Some(Part::Bytes(only)) = self.parts.pop()
        {
            return only;
        }
        let mut all = BytesMut::with_capacity(self.size);
        for part in self.parts {
            match part {
                Part::Bytes(bytes) => all.extend_from_slice(&bytes),
                Part::Slot { id, .. } => panic!("the bytes of slot {id} are not in the message"),
            }
        }
        all.freeze()
    }
}
