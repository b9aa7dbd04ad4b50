//! Why bytes are no batch.

use crate::codec::CodecError;

/// Why bytes are not a batch, or not its records.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BatchError {
    /// The bytes end inside the header or inside the batch.
    #[error("truncated batch: at least {needed} bytes are needed, {left} are left")]
    Truncated {
        /// What the batch needs at least.
        needed: usize,
        /// What is there.
        left: usize,
    },
    /// The length field is below what a batch of any kind has.
    #[error("invalid batch length {0}")]
    Length(i32),
    /// A format that is not v2: 0 and 1 are old ones, others do not exist.
    #[error("unsupported magic {0}")]
    Magic(i8),
    /// The checksum does not fit the bytes.
    #[error("checksum mismatch: {given:08x} in the header, {computed:08x} computed")]
    Checksum {
        /// In the header.
        given: u32,
        /// Of the bytes.
        computed: u32,
    },
    /// Codec numbers 5 to 7.
    #[error("unknown compression codec {0}")]
    UnknownCodec(u8),
    /// The records do not decompress, or to more than allowed.
    #[error(transparent)]
    Codec(#[from] CodecError),
    /// Record number `index` is broken.
    #[error("record {index}: {what}")]
    Record {
        /// Counted from 0.
        index: usize,
        /// What is wrong.
        what: &'static str,
    },
    /// A record would take more memory than its reader allows.
    #[error("a record of {size} bytes exceeds the limit of {limit}")]
    RecordTooLarge {
        /// Decompressed.
        size: usize,
        /// What is allowed.
        limit: usize,
    },
    /// Bytes behind the last record.
    #[error("{0} trailing bytes after the last record")]
    TrailingBytes(usize),
}
