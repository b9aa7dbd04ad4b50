//! Writes protocol primitives. Errors are deferred to [`Writer::finish`], so the generated code needs only one call per
//! field.

use bytes::{BufMut, Bytes, BytesMut};
use ids::Uuid;

use crate::api::{ApiKey, ApiVersion};
use crate::error::ErrorCode;
use crate::error_counts::ErrorCounts;
use crate::reader::STRING_SIZE_MAX;
use crate::records::{Encoded, Part, Records};
use crate::varint;

/// Records up to this size are copied next to the bytes around them: a separate part costs more than the copy.
const RECORDS_COPIED_MAX: usize = 1024;

/// The first error that occurred while encoding a message.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum EncodeError {
    /// A `None` where the version does not allow null.
    #[error("{message} v{version}: {field} must not be null")]
    Null {
        /// The message.
        message: &'static str,
        /// Its version.
        version: i16,
        /// The field, in Kafka's spelling.
        field: &'static str,
    },
    /// A length that the format cannot express.
    #[error("{message} v{version}: {field} is too long ({length})")]
    TooLong {
        /// The message.
        message: &'static str,
        /// Its version.
        version: i16,
        /// The field, in Kafka's spelling; empty for the message as a whole.
        field: &'static str,
        /// Bytes, or elements.
        length: usize,
    },
    /// The API has no such version.
    #[error("{api} has no version {version}")]
    UnsupportedVersion {
        /// The API.
        api: ApiKey,
        /// The requested version.
        version: i16,
    },
}

/// Collects an encoded message.
#[derive(Debug, Default)]
pub struct Writer {
    bytes: BytesMut,
    /// Parts to splice in, in order, each with its position in `bytes`.
    inserts: Vec<(usize, Part)>,
    inserted_size: usize,
    errors: ErrorCounts,
    message: &'static str,
    version: i16,
    error: Option<EncodeError>,
}

impl Writer {
    /// An empty writer.
    pub fn new() -> Writer {
        Writer {
            bytes: BytesMut::with_capacity(512),
            ..Writer::default()
        }
    }

    /// Returns the encoded message.
    ///
    /// # Errors
    /// The first error that occurred while writing.
    pub fn finish(self) -> Result<Encoded, EncodeError> {
        let size = self.size();
        if let Some(error) = self.error {
            return Err(error);
        }
        if i32::try_from(size).is_err() {
            let Writer { message, version, .. } = self;
            return Err(EncodeError::TooLong {
                message,
                version,
                field: "",
                length: size,
            });
        }
        let bytes = self.bytes.freeze();
        let mut parts = Vec::with_capacity(self.inserts.len().saturating_mul(2).saturating_add(1));
        let mut written = 0;
        for (position, part) in self.inserts {
            if position > written {
                parts.push(Part::Bytes(bytes.slice(written..position)));
                written = position;
            }
            parts.push(part);
        }
        if written < bytes.len() {
            parts.push(Part::Bytes(bytes.slice(written..)));
        }
        Ok(Encoded {
            parts,
            size,
            errors: self.errors,
        })
    }

    /// Like `finish`, but first writes the frame length into the four reserved leading bytes.
    pub(crate) fn finish_frame(mut self) -> Result<Encoded, EncodeError> {
        let size = self.size().saturating_sub(4);
        if let Ok(size) = i32::try_from(size) {
            self.bytes[..4].copy_from_slice(&size.to_be_bytes());
        }
        self.finish()
    }

    fn size(&self) -> usize {
        self.bytes.len().saturating_add(self.inserted_size)
    }

    /// Sets the message name for errors. Records an error and returns false if the API has no such version.
    pub(crate) fn begin(&mut self, message: &'static str, api: ApiKey, version: ApiVersion) -> bool {
        self.message = message;
        self.version = version.0;
        let served = api.versions().contains(&version);
        if !served {
            self.fail(EncodeError::UnsupportedVersion {
                api,
                version: version.0,
            });
        }
        served
    }

    /// Sets the message name and version for errors.
    pub(crate) fn name(&mut self, message: &'static str, version: i16) {
        self.message = message;
        self.version = version;
    }

    fn fail(&mut self, error: EncodeError) {
        self.error.get_or_insert(error);
    }

    fn null(&mut self, field: &'static str) {
        self.fail(EncodeError::Null {
            message: self.message,
            version: self.version,
            field,
        });
    }

    pub(crate) fn bool(&mut self, value: bool) {
        self.bytes.put_u8(u8::from(value));
    }

    pub(crate) fn i8(&mut self, value: i8) {
        self.bytes.put_i8(value);
    }

    pub(crate) fn i16(&mut self, value: i16) {
        self.bytes.put_i16(value);
    }

    pub(crate) fn u16(&mut self, value: u16) {
        self.bytes.put_u16(value);
    }

    pub(crate) fn i32(&mut self, value: i32) {
        self.bytes.put_i32(value);
    }

    pub(crate) fn i64(&mut self, value: i64) {
        self.bytes.put_i64(value);
    }

    pub(crate) fn f64(&mut self, value: f64) {
        self.bytes.put_f64(value);
    }

    pub(crate) fn uuid(&mut self, value: &Uuid) {
        self.bytes.put_slice(&value.to_bytes());
    }

    pub(crate) fn error_code(&mut self, value: ErrorCode) {
        self.errors.add(value);
        self.i16(value.0);
    }

    pub(crate) fn unsigned_varint(&mut self, value: u32) {
        let bytes = &mut self.bytes;
        varint::write_u64(u64::from(value), |byte| bytes.put_u8(byte));
    }

    /// Writes the number of tagged fields that are present.
    pub(crate) fn tag_count(&mut self, is_present: &[bool]) {
        self.unsigned_varint(is_present.iter().copied().map(u32::from).sum());
    }

    fn too_long(&mut self, field: &'static str, length: usize) {
        self.fail(EncodeError::TooLong {
            message: self.message,
            version: self.version,
            field,
            length,
        });
    }

    /// Writes the length of an array, of bytes or of records. `None` is null.
    fn length(&mut self, field: &'static str, flex: bool, length: Option<usize>) {
        let length = match length.map(i32::try_from) {
            None => -1,
            Some(Ok(length)) => length,
            Some(Err(_)) => return self.too_long(field, length.unwrap_or_default()),
        };
        if flex {
            self.unsigned_varint(length.cast_unsigned().wrapping_add(1));
        } else {
            self.i32(length);
        }
    }

    fn any_string(&mut self, field: &'static str, flex: bool, value: Option<&str>) {
        let text = truncate_message(field, value.unwrap_or_default());
        let Ok(length) = i16::try_from(text.len()) else {
            return self.too_long(field, text.len());
        };
        if flex {
            self.length(field, flex, value.map(|_| text.len()));
        } else {
            self.i16(value.map_or(-1, |_| length));
        }
        self.bytes.put_slice(text.as_bytes());
    }

    pub(crate) fn string(&mut self, field: &'static str, flex: bool, value: &str) {
        self.any_string(field, flex, Some(value));
    }

    pub(crate) fn string_or_null(
        &mut self,
        field: &'static str,
        flex: bool,
        null: bool,
        value: &Option<String>,
    ) {
        if value.is_none() && !null {
            return self.null(field);
        }
        self.any_string(field, flex, value.as_deref());
    }

    pub(crate) fn bytes(&mut self, field: &'static str, flex: bool, value: &Bytes) {
        self.length(field, flex, Some(value.len()));
        self.bytes.put_slice(value);
    }

    pub(crate) fn records(&mut self, field: &'static str, flex: bool, value: &Records) {
        match value {
            Records::Null => self.length(field, flex, None),
            Records::Bytes(bytes) if bytes.len() <= RECORDS_COPIED_MAX => self.bytes(field, flex, bytes),
            Records::Bytes(bytes) => {
                self.length(field, flex, Some(bytes.len()));
                self.insert(Part::Bytes(bytes.clone()), bytes.len());
            }
            &Records::Slot { id, size } => {
                self.length(field, flex, Some(size));
                self.insert(Part::Slot { id, size }, size);
            }
        }
    }

    fn insert(&mut self, part: Part, size: usize) {
        self.inserted_size = self.inserted_size.saturating_add(size);
        self.inserts.push((self.bytes.len(), part));
    }

    pub(crate) fn array<T>(
        &mut self,
        field: &'static str,
        flex: bool,
        value: &[T],
        mut write: impl FnMut(&mut Writer, &T),
    ) {
        self.length(field, flex, Some(value.len()));
        for item in value {
            write(self, item);
        }
    }

    pub(crate) fn array_or_null<T>(
        &mut self,
        field: &'static str,
        flex: bool,
        null: bool,
        value: &Option<Vec<T>>,
        write: impl FnMut(&mut Writer, &T),
    ) {
        match value {
            Some(value) => self.array(field, flex, value, write),
            None if null => self.length(field, flex, None),
            None => self.null(field),
        }
    }

    pub(crate) fn struct_or_null<T>(
        &mut self,
        field: &'static str,
        null: bool,
        null_marker: i8,
        value: &Option<T>,
        write: impl FnOnce(&mut Writer, &T),
    ) {
        match value {
            Some(value) => {
                if null {
                    self.i8(1);
                }
                write(self, value);
            }
            None if null => self.i8(null_marker),
            None => self.null(field),
        }
    }

    /// Writes a tagged field: tag, size, value. The size is inserted after the value has been written.
    pub(crate) fn tagged(&mut self, tag: u32, write: &dyn Fn(&mut Writer)) {
        self.unsigned_varint(tag);
        let start = self.bytes.len();
        let inserts = self.inserts.len();
        write(self);
        assert!(
            inserts == self.inserts.len(),
            "a schema must not have records inside a tagged field"
        );
        let size = self.bytes[start..].len();
        varint::write_u64(size as u64, |byte| self.bytes.put_u8(byte));
        self.bytes[start..].rotate_left(size);
    }
}

/// Truncates an oversized message for humans. One that echoes long client input must not fail to encode, which would
/// lose the response and close the connection.
fn truncate_message<'a>(field: &str, text: &'a str) -> &'a str {
    let is_message = || field.ends_with("rrorMessage") || matches!(field, "statusDetail" | "notReadyReason");
    if text.len() > STRING_SIZE_MAX && is_message() {
        &text[..text.floor_char_boundary(STRING_SIZE_MAX)]
    } else {
        text
    }
}
