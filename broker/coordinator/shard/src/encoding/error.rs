//! The error of decoding a record.

/// A record is malformed or has a newer version.
#[derive(Debug, thiserror::Error)]
pub enum RecordDecodeError {
    /// The bytes do not match the schema.
    #[error(transparent)]
    Malformed(#[from] wire::DecodeError),
    /// The record has an unknown transaction state.
    #[error("unknown transaction state {0}")]
    UnknownState(i8),
    /// The record has an unknown state for a member of a consumer group or a streams group.
    #[error("unknown member state {0}")]
    UnknownMemberState(i8),
    /// The record has an unknown state for the records of a share partition.
    #[error("unknown delivery state {0}")]
    UnknownDeliveryState(i8),
}
