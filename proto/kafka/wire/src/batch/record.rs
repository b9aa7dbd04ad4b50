//! Reads the records of a decompressed batch body in place, with all bounds checked.

use super::error::BatchError;
use crate::varint;

/// One record; keys, values and headers are slices of the body.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[doc(alias = "DefaultRecord")]
pub struct Record<'a> {
    /// Unused in format v2.
    pub attributes: i8,
    /// Relative to the batch's base timestamp, in ms.
    pub timestamp_delta: i64,
    /// Relative to the batch's base offset.
    pub offset_delta: i32,
    pub key: Option<&'a [u8]>,
    /// `None` is a tombstone.
    pub value: Option<&'a [u8]>,
    pub headers: Headers<'a>,
}

/// An iterator over a record's headers. They were validated when the record was read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Headers<'a> {
    left: Cursor<'a>,
    count: usize,
}

/// One header of a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Header<'a> {
    /// UTF-8 by convention, but not validated.
    pub key: &'a [u8],
    pub value: Option<&'a [u8]>,
}

/// An iterator over as many records as the batch header declares. Missing or malformed records and trailing bytes give
/// an error, which ends the iteration.
#[derive(Debug, Clone)]
pub struct RecordIter<'a> {
    left: Cursor<'a>,
    index: usize,
    count: usize,
    done: bool,
}

impl<'a> RecordIter<'a> {
    pub(super) fn new(body: &'a [u8], count: i32) -> RecordIter<'a> {
        let count = usize::try_from(count).unwrap_or(0);
        RecordIter {
            left: Cursor { bytes: body },
            index: 0,
            count,
            done: false,
        }
    }
}

impl<'a> Iterator for RecordIter<'a> {
    type Item = Result<Record<'a>, BatchError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.done {
            return None;
        }
        if self.index == self.count {
            self.done = true;
            let trailing = self.left.bytes.len();
            return (trailing > 0).then_some(Err(BatchError::TrailingBytes(trailing)));
        }
        let index = self.index;
        self.index = index.wrapping_add(1);
        let record = record(&mut self.left).map_err(|what| BatchError::Record { index, what });
        self.done = record.is_err();
        Some(record)
    }
}

impl<'a> Headers<'a> {
    /// Returns the number of remaining headers.
    pub fn remaining(&self) -> usize {
        self.count
    }
}

impl<'a> Iterator for Headers<'a> {
    type Item = Header<'a>;

    fn next(&mut self) -> Option<Header<'a>> {
        self.count = self.count.checked_sub(1)?;
        header(&mut self.left).ok()
    }
}

// This runs for every record that is produced. Inlined, its caller skips the fields that it does not use.
#[inline(always)]
pub(super) fn record<'a>(body: &mut Cursor<'a>) -> Result<Record<'a>, &'static str> {
    let size = body.varint()?;
    let size = usize::try_from(size).map_err(|_| "negative record size")?;
    let mut bytes = Cursor {
        bytes: body.take(size)?,
    };
    let attributes = bytes.take(1)?[0].cast_signed();
    let timestamp_delta = bytes.varlong()?;
    let offset_delta = bytes.varint()?;
    let key = bytes.nullable()?;
    let value = bytes.nullable()?;
    let count = usize::try_from(bytes.varint()?).map_err(|_| "negative header count")?;
    let headers = Headers { left: bytes, count };
    // A header takes at least two bytes, so an inflated count fails early.
    for _ in 0..count {
        header(&mut bytes)?;
    }
    if !bytes.bytes.is_empty() {
        return Err("trailing bytes after the last field");
    }
    Ok(Record {
        attributes,
        timestamp_delta,
        offset_delta,
        key,
        value,
        headers,
    })
}

fn header<'a>(bytes: &mut Cursor<'a>) -> Result<Header<'a>, &'static str> {
    let key = bytes.nullable()?.ok_or("null header key")?;
    let value = bytes.nullable()?;
    Ok(Header { key, value })
}

/// The unread part of a byte slice.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Cursor<'a> {
    pub(super) bytes: &'a [u8],
}

impl<'a> Cursor<'a> {
    #[inline(always)]
    fn take(&mut self, size: usize) -> Result<&'a [u8], &'static str> {
        let (taken, left) = self
            .bytes
            .split_at_checked(size)
            .ok_or("the record is truncated")?;
        self.bytes = left;
        Ok(taken)
    }

    #[inline(always)]
    fn varint(&mut self) -> Result<i32, &'static str> {
        let (value, taken) = varint::read_i32(self.bytes).map_err(|_| "invalid varint")?;
        self.take(taken)?;
        Ok(value)
    }

    #[inline(always)]
    fn varlong(&mut self) -> Result<i64, &'static str> {
        let (value, taken) = varint::read_i64(self.bytes).map_err(|_| "invalid varint")?;
        self.take(taken)?;
        Ok(value)
    }

    /// A negative length means null.
    #[inline(always)]
    fn nullable(&mut self) -> Result<Option<&'a [u8]>, &'static str> {
        match usize::try_from(self.varint()?) {
            Ok(size) => self.take(size).map(Some),
            Err(_) => Ok(None),
        }
    }
}
