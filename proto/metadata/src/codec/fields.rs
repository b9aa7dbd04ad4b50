//! What a field of a stored shape is refused with.

use super::encoded::RecordType;
use super::error::DecodeError;

/// Readers of fields, which name the record type when they refuse.
#[derive(Clone, Copy)]
pub(super) struct FieldReader {
    pub(super) kind: RecordType,
}

impl FieldReader {
    pub(super) fn invalid(self, field: &'static str) -> DecodeError {
        DecodeError::InvalidField {
            record_type: self.kind.number(),
            field,
        }
    }
}
