//! Reads protocol primitives from a frame. Never panics, and bounds its allocations by the frame size.

use bytes::Bytes;
use ids::Uuid;

use crate::api::{ApiKey, ApiVersion};
use crate::error::ErrorCode;
use crate::records::Records;
use crate::varint::{self, BadVarint};

/// The longest string that Kafka accepts, in bytes.
pub(crate) const STRING_SIZE_MAX: usize = 32_767;
/// The compact length that earlier releases wrote before a string of [`STRING_SIZE_MAX`] bytes. Their logs must load.
const OVERFLOWED_STRING_LENGTH: u32 = 0xffff_8000;

/// Base memory budget for a message's array elements, in bytes. Each frame byte adds [`MEMORY_PER_BYTE`]. No client
/// needs nearly this much, but without a limit a frame of empty elements would take a hundred times its size.
const MEMORY_BASE: usize = 64 << 20;
const MEMORY_PER_BYTE: usize = 4;

/// A decoding failure, with the message, field and position where it happened.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message} v{version}, field {field}, byte {offset}: {reason}")]
pub struct DecodeError {
    /// The message, such as `FetchRequest`.
    pub message: &'static str,
    pub version: i16,
    /// The field, in Kafka's spelling.
    pub field: &'static str,
    /// Byte offset from the start of the reader.
    pub offset: usize,
    pub reason: DecodeReason,
}

/// The cause of a [`DecodeError`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum DecodeReason {
    /// A value or a length runs past the end of the input.
    #[error("{needed} bytes needed, {left} left")]
    Truncated {
        /// Bytes, or elements of at least one byte.
        needed: usize,
        /// Bytes left.
        left: usize,
    },
    /// Null where the version does not allow it.
    #[error("null is not allowed")]
    Null,
    /// More than 32,767 bytes.
    #[error("string of {0} bytes is too long")]
    StringTooLong(usize),
    /// An array would exceed the frame's memory budget.
    #[error("array needs {needed} bytes of memory, but only {left} are left in the frame's budget")]
    OverBudget {
        /// Memory that the array needs, in bytes.
        needed: usize,
        /// Remaining budget, in bytes.
        left: usize,
    },
    /// More than 32 bits.
    #[error("varint is wider than 32 bits")]
    VarintTooWide,
    /// A tagged field that is shorter than its announced size.
    #[error("{0} bytes left in a tagged field")]
    TaggedFieldTooLong(usize),
    /// The key belongs to no broker API.
    #[error("unknown API key {0}")]
    UnknownApi(i16),
    /// The API has no such version.
    #[error("unsupported version of {0}")]
    UnsupportedVersion(ApiKey),
    /// The record version is newer than this release knows.
    #[error("unknown version {0}")]
    UnknownVersion(i16),
}

/// Tells the reader whether a tagged field was recognized.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Tag {
    Known,
    Unknown,
}

/// A cursor over one frame that tracks the message being read.
///
/// Bytes and records are returned as slices of the frame, without copying.
#[derive(Debug, Clone)]
pub struct Reader {
    frame: Bytes,
    position: usize,
    /// Exclusive; short of the frame's end while a tagged field is read.
    end: usize,
    /// Remaining memory budget for array elements, in bytes.
    memory_left: usize,
    message: &'static str,
    version: i16,
}

impl Reader {
    /// Creates a reader at the start of `frame`, which excludes the length prefix.
    pub fn new(frame: Bytes) -> Reader {
        let memory_left = frame
            .len()
            .saturating_mul(MEMORY_PER_BYTE)
            .saturating_add(MEMORY_BASE);
        Reader {
            position: 0,
            end: frame.len(),
            memory_left,
            frame,
            message: "frame",
            version: 0,
        }
    }

    /// Creates a reader without a memory budget. A record that a coordinator could hold in memory must load again.
    pub(crate) fn for_stored_record(bytes: Bytes) -> Reader {
        Reader {
            memory_left: usize::MAX,
            ..Reader::new(bytes)
        }
    }

    /// Returns the number of unread bytes.
    pub fn remaining(&self) -> usize {
        self.end.saturating_sub(self.position)
    }

    /// Returns the unread bytes as a slice of the frame.
    pub fn rest(&self) -> Bytes {
        self.frame.slice(self.position..self.end)
    }

    /// Sets the message name for errors and checks that the API has the version.
    pub(crate) fn begin(
        &mut self,
        message: &'static str,
        api: ApiKey,
        version: ApiVersion,
    ) -> Result<(), DecodeError> {
        self.name(message, version.0);
        if api.versions().contains(&version) {
            Ok(())
        } else {
            Err(self.error("", DecodeReason::UnsupportedVersion(api)))
        }
    }

    /// Sets the message name and version for errors.
    pub(crate) fn name(&mut self, message: &'static str, version: i16) {
        self.message = message;
        self.version = version;
    }

    pub(crate) fn error(&self, field: &'static str, reason: DecodeReason) -> DecodeError {
        DecodeError {
            message: self.message,
            version: self.version,
            field,
            offset: self.position,
            reason,
        }
    }

    fn take(&mut self, field: &'static str, size: usize) -> Result<&[u8], DecodeError> {
        if size > self.remaining() {
            let left = self.remaining();
            return Err(self.error(field, DecodeReason::Truncated { needed: size, left }));
        }
        let start = self.position;
        self.position = start.saturating_add(size);
        Ok(&self.frame[start..self.position])
    }

    fn array_of<const N: usize>(&mut self, field: &'static str) -> Result<[u8; N], DecodeError> {
        let mut value = [0; N];
        value.copy_from_slice(self.take(field, N)?);
        Ok(value)
    }

    /// Any byte but zero is true.
    pub(crate) fn bool(&mut self, field: &'static str) -> Result<bool, DecodeError> {
        Ok(self.i8(field)? != 0)
    }

    pub(crate) fn i8(&mut self, field: &'static str) -> Result<i8, DecodeError> {
        self.array_of(field).map(i8::from_be_bytes)
    }

    pub(crate) fn i16(&mut self, field: &'static str) -> Result<i16, DecodeError> {
        self.array_of(field).map(i16::from_be_bytes)
    }

    pub(crate) fn u16(&mut self, field: &'static str) -> Result<u16, DecodeError> {
        self.array_of(field).map(u16::from_be_bytes)
    }

    pub(crate) fn i32(&mut self, field: &'static str) -> Result<i32, DecodeError> {
        self.array_of(field).map(i32::from_be_bytes)
    }

    pub(crate) fn i64(&mut self, field: &'static str) -> Result<i64, DecodeError> {
        self.array_of(field).map(i64::from_be_bytes)
    }

    pub(crate) fn f64(&mut self, field: &'static str) -> Result<f64, DecodeError> {
        self.array_of(field).map(f64::from_be_bytes)
    }

    pub(crate) fn uuid(&mut self, field: &'static str) -> Result<Uuid, DecodeError> {
        self.array_of(field).map(Uuid::from_bytes)
    }

    pub(crate) fn error_code(&mut self, field: &'static str) -> Result<ErrorCode, DecodeError> {
        self.i16(field).map(ErrorCode)
    }

    pub(crate) fn unsigned_varint(&mut self, field: &'static str) -> Result<u32, DecodeError> {
        let left = self.remaining();
        match varint::read_u32(&self.frame[self.position..self.end]) {
            Ok((value, taken)) => {
                self.position = self.position.saturating_add(taken);
                Ok(value)
            }
            Err(BadVarint::Truncated) => Err(self.error(
                field,
                DecodeReason::Truncated {
                    needed: left.saturating_add(1),
                    left,
                },
            )),
            Err(BadVarint::TooWide) => Err(self.error(field, DecodeReason::VarintTooWide)),
        }
    }

    fn length(&mut self, field: &'static str, flex: bool) -> Result<Option<usize>, DecodeError> {
        if flex {
            self.unsigned_varint(field).map(from_compact_length)
        } else {
            Ok(usize::try_from(self.i32(field)?).ok())
        }
    }

    /// Rejects a null value unless `null` allows it.
    fn allow<T>(&self, field: &'static str, null: bool, value: Option<T>) -> Result<Option<T>, DecodeError> {
        if value.is_none() && !null {
            return Err(self.error(field, DecodeReason::Null));
        }
        Ok(value)
    }

    fn require<T>(&self, field: &'static str, value: Option<T>) -> Result<T, DecodeError> {
        value.ok_or_else(|| self.error(field, DecodeReason::Null))
    }

    /// Reads a string, replacing invalid UTF-8 as Java does.
    fn any_string(&mut self, field: &'static str, flex: bool) -> Result<Option<String>, DecodeError> {
        let length = if flex {
            match self.unsigned_varint(field)? {
                OVERFLOWED_STRING_LENGTH => Some(STRING_SIZE_MAX),
                length => from_compact_length(length),
            }
        } else {
            usize::try_from(self.i16(field)?).ok()
        };
        let Some(size) = length else {
            return Ok(None);
        };
        self.check_string_size(field, size)?;
        let text = String::from_utf8_lossy(self.take(field, size)?).into_owned();
        // A replacement takes up to three times the space, and a string that is read must be writable.
        self.check_string_size(field, text.len())?;
        Ok(Some(text))
    }

    fn check_string_size(&self, field: &'static str, size: usize) -> Result<(), DecodeError> {
        if size > STRING_SIZE_MAX {
            return Err(self.error(field, DecodeReason::StringTooLong(size)));
        }
        Ok(())
    }

    pub(crate) fn string(&mut self, field: &'static str, flex: bool) -> Result<String, DecodeError> {
        let value = self.any_string(field, flex)?;
        self.require(field, value)
    }

    pub(crate) fn string_or_null(
        &mut self,
        field: &'static str,
        flex: bool,
        null: bool,
    ) -> Result<Option<String>, DecodeError> {
        let value = self.any_string(field, flex)?;
        self.allow(field, null, value)
    }

    fn any_bytes(&mut self, field: &'static str, flex: bool) -> Result<Option<Bytes>, DecodeError> {
        let Some(size) = self.length(field, flex)? else {
            return Ok(None);
        };
        let start = self.position;
        self.take(field, size)?;
        Ok(Some(self.frame.slice(start..self.position)))
    }

    pub(crate) fn bytes(&mut self, field: &'static str, flex: bool) -> Result<Bytes, DecodeError> {
        let value = self.any_bytes(field, flex)?;
        self.require(field, value)
    }

    pub(crate) fn records(&mut self, field: &'static str, flex: bool) -> Result<Records, DecodeError> {
        Ok(self.any_bytes(field, flex)?.map_or(Records::Null, Records::Bytes))
    }

    fn any_array<T>(
        &mut self,
        field: &'static str,
        flex: bool,
        mut read: impl FnMut(&mut Reader) -> Result<T, DecodeError>,
    ) -> Result<Option<Vec<T>>, DecodeError> {
        let Some(count) = self.array_length(field, flex, size_of::<T>())? else {
            return Ok(None);
        };
        // Elements can be larger in memory than on the wire, so reserve no more than the input size.
        let mut elements =
            Vec::with_capacity(count.min(self.remaining().checked_div(size_of::<T>()).unwrap_or(0)));
        for _ in 0..count {
            elements.push(read(self)?);
        }
        Ok(Some(elements))
    }

    /// Reads the length of an array, and charges its elements to the memory budget.
    fn array_length(
        &mut self,
        field: &'static str,
        flex: bool,
        element_size: usize,
    ) -> Result<Option<usize>, DecodeError> {
        let Some(count) = self.length(field, flex)? else {
            return Ok(None);
        };
        let left = self.remaining();
        // Every element takes at least one byte, so a larger count cannot be valid.
        if count > left {
            return Err(self.error(field, DecodeReason::Truncated { needed: count, left }));
        }
        let needed = count.saturating_mul(element_size);
        let memory = self.memory_left.checked_sub(needed);
        let Some(memory) = memory else {
            return Err(self.error(
                field,
                DecodeReason::OverBudget {
                    needed,
                    left: self.memory_left,
                },
            ));
        };
        self.memory_left = memory;
        Ok(Some(count))
    }

    pub(crate) fn array<T>(
        &mut self,
        field: &'static str,
        flex: bool,
        read: impl FnMut(&mut Reader) -> Result<T, DecodeError>,
    ) -> Result<Vec<T>, DecodeError> {
        let value = self.any_array(field, flex, read)?;
        self.require(field, value)
    }

    pub(crate) fn array_or_null<T>(
        &mut self,
        field: &'static str,
        flex: bool,
        null: bool,
        read: impl FnMut(&mut Reader) -> Result<T, DecodeError>,
    ) -> Result<Option<Vec<T>>, DecodeError> {
        let value = self.any_array(field, flex, read)?;
        self.allow(field, null, value)
    }

    /// Reads a nullable struct. A leading byte of `null_marker` or less means null.
    pub(crate) fn struct_or_null<T>(
        &mut self,
        field: &'static str,
        null: bool,
        null_marker: i8,
        read: impl FnOnce(&mut Reader) -> Result<T, DecodeError>,
    ) -> Result<Option<T>, DecodeError> {
        // Where the version does not allow null there is no such byte.
        if !null {
            return read(self).map(Some);
        }
        if self.i8(field)? <= null_marker {
            Ok(None)
        } else {
            read(self).map(Some)
        }
    }

    /// Reads tagged fields in any order. `read` returns whether it recognized the tag.
    pub(crate) fn tagged(
        &mut self,
        read: &mut dyn FnMut(u32, &mut Reader) -> Result<Tag, DecodeError>,
    ) -> Result<(), DecodeError> {
        const FIELD: &str = "tagged fields";
        let count = self.unsigned_varint(FIELD)?;
        for _ in 0..count {
            let tag = self.unsigned_varint(FIELD)?;
            let size = self.unsigned_varint(FIELD)? as usize;
            let left = self.remaining();
            if size > left {
                return Err(self.error(FIELD, DecodeReason::Truncated { needed: size, left }));
            }
            let outer = std::mem::replace(&mut self.end, self.position.saturating_add(size));
            match read(tag, self)? {
                Tag::Known if self.position < self.end => {
                    return Err(self.error(FIELD, DecodeReason::TaggedFieldTooLong(self.remaining())));
                }
                Tag::Known => {}
                Tag::Unknown => self.position = self.end,
            }
            self.end = outer;
        }
        Ok(())
    }

    /// Skips the tagged fields of a struct that defines none.
    pub(crate) fn skip_tagged(&mut self) -> Result<(), DecodeError> {
        self.tagged(&mut |_, _| Ok(Tag::Unknown))
    }
}

/// Converts a compact length, which is the length plus 1 in 32 bits that may wrap. A negative length is null.
fn from_compact_length(stored: u32) -> Option<usize> {
    usize::try_from(stored.cast_signed().wrapping_sub(1)).ok()
}
