//! Errors for invalid fields of a stored record.

use super::encoded::RecordType;
use super::error::DecodeError;
use crate::principal::Principal;

/// A field decoder that names the record type in its errors.
#[derive(Clone, Copy)]
pub(super) struct FieldReader {
    pub(super) kind: RecordType,
}

impl FieldReader {
    pub(super) fn principal(self, text: &str) -> Result<Principal, DecodeError> {
        text.parse().map_err(|()| self.invalid("principal"))
    }

    pub(super) fn principals(self, texts: &[String]) -> Result<Vec<Principal>, DecodeError> {
        texts.iter().map(|text| self.principal(text)).collect()
    }

    pub(super) fn invalid(self, field: &'static str) -> DecodeError {
        DecodeError::InvalidField {
            record_type: self.kind.number(),
            field,
        }
    }
}
