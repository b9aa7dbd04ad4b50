//! What can be wrong with bytes, and how many there may be.

/// The longest encoded batch, in bytes. A change that needs more is refused before it is proposed.
pub const BATCH_BYTES_MAX: usize = 4 * 1024 * 1024;

/// The most records of one batch (R0.7, R0.8).
pub const BATCH_RECORDS_MAX: usize = 10_000;

/// What to do about metadata that this release cannot read.
pub const NEWER_RELEASE_HINT: &str =
    "a newer release wrote this metadata: start this node with the release that the other nodes run";

/// Bytes that are not what they claim to be, or come from a newer release.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// Longer than anything this project writes.
    #[error("the batch has {size} bytes, but the limit is {BATCH_BYTES_MAX}")]
    TooLong {
        /// Bytes given.
        size: usize,
    },
    /// Not the encoding at all.
    #[error("malformed: {0}")]
    Malformed(String),
    /// A record type of another release.
    #[error("unknown record type {record_type} version {version}; {NEWER_RELEASE_HINT}")]
    UnknownType {
        /// As stored.
        record_type: u32,
        /// As stored.
        version: u32,
    },
    /// A shape of another release.
    #[error("unknown version {version} of record type {record_type}; {NEWER_RELEASE_HINT}")]
    UnknownVersion {
        /// As stored.
        record_type: u32,
        /// As stored.
        version: u32,
    },
    /// A field holds what it cannot hold.
    #[error("record type {record_type}: {field} is not valid")]
    InvalidField {
        /// As stored.
        record_type: u32,
        /// Which field.
        field: &'static str,
    },
    /// A batch holds between one record and [`BATCH_RECORDS_MAX`].
    #[error("the batch has {0} records, but must have 1 to {BATCH_RECORDS_MAX}")]
    RecordCount(usize),
}

/// Refuses bytes that are longer than anything this project writes.
pub(super) fn check_size(bytes: &[u8]) -> Result<(), DecodeError> {
    if bytes.len() > BATCH_BYTES_MAX {
        return Err(DecodeError::TooLong { size: bytes.len() });
    }
    Ok(())
}

/// What the encoding itself says against them.
pub(super) fn malformed(error: prost::DecodeError) -> DecodeError {
    DecodeError::Malformed(error.to_string())
}
