//! Errors for invalid fields of a stored record.

use super::encoded::RecordType;
use super::error::DecodeError;

/// A field decoder that names the record type in its errors.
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
