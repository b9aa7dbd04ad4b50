//! Decoding errors and the size limits of a batch.

/// The maximum size of an encoded batch, in bytes. A larger change is rejected before it is proposed.
pub const BATCH_BYTES_MAX: usize = 4 * 1024 * 1024;

/// The maximum number of records in a batch (R0.7, R0.8).
pub const BATCH_RECORDS_MAX: usize = 10_000;

/// The advice added to errors about metadata that this release cannot read.
pub const NEWER_RELEASE_HINT: &str =
    "a newer release wrote this metadata: start this node with the release that the other nodes run";

/// An error for bytes that are corrupt or come from a newer release.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The input is longer than [`BATCH_BYTES_MAX`].
    #[error("the batch has {size} bytes, but the limit is {BATCH_BYTES_MAX}")]
    TooLong { size: usize },
    /// The input is not a valid encoding.
    #[error("malformed: {0}")]
    Malformed(String),
    /// A record type from another release.
    #[error("unknown record type {record_type} version {version}; {NEWER_RELEASE_HINT}")]
    UnknownType { record_type: u32, version: u32 },
    /// A record version from another release.
    #[error("unknown version {version} of record type {record_type}; {NEWER_RELEASE_HINT}")]
    UnknownVersion { record_type: u32, version: u32 },
    /// A field has an invalid value.
    #[error("record type {record_type}: {field} is not valid")]
    InvalidField { record_type: u32, field: &'static str },
    /// The batch is empty or has more than [`BATCH_RECORDS_MAX`] records.
    #[error("the batch has {0} records, but must have 1 to {BATCH_RECORDS_MAX}")]
    RecordCount(usize),
}

/// Rejects input that is longer than [`BATCH_BYTES_MAX`].
pub(super) fn check_size(bytes: &[u8]) -> Result<(), DecodeError> {
    if bytes.len() > BATCH_BYTES_MAX {
        return Err(DecodeError::TooLong { size: bytes.len() });
    }
    Ok(())
}

/// Converts a protobuf decoding error.
pub(super) fn malformed(error: prost::DecodeError) -> DecodeError {
    DecodeError::Malformed(error.to_string())
}
