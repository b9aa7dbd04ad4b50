//! Errors for invalid record batches.

use crate::codec::CodecError;

/// The reason why a batch or its records cannot be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BatchError {
    /// The bytes end inside the header or inside the batch.
    #[error("truncated batch: at least {needed} bytes are needed, {left} are left")]
    Truncated { needed: usize, left: usize },
    /// The length field is too small for a batch.
    #[error("invalid batch length {0}")]
    Length(i32),
    /// The format is not v2. Magic 0 and 1 are the old formats, and no others exist.
    #[error("unsupported magic {0}")]
    Magic(i8),
    /// The checksum does not match the bytes.
    #[error("checksum mismatch: {given:08x} in the header, {computed:08x} computed")]
    Checksum { given: u32, computed: u32 },
    /// Codec numbers 5 to 7.
    #[error("unknown compression codec {0}")]
    UnknownCodec(u8),
    /// Decompression failed or exceeded its budget.
    #[error(transparent)]
    Codec(#[from] CodecError),
    /// The record at `index` is malformed.
    #[error("record {index}: {what}")]
    Record {
        /// Counted from 0.
        index: usize,
        what: &'static str,
    },
    /// A record exceeds the reader's memory limit.
    #[error("a record of {size} bytes exceeds the limit of {limit}")]
    RecordTooLarge {
        /// The decompressed size.
        size: usize,
        limit: usize,
    },
    /// Bytes follow the last record.
    #[error("{0} trailing bytes after the last record")]
    TrailingBytes(usize),
}
