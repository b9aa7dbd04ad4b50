//! A chunked decoder for a raw snappy block of any size. The usual decoder needs a buffer for the whole block, which
//! may expand twentyfold. This decoder is slower, but keeps only the history that copies can refer to.
//!
//! ```text
//! tag: the two low bits give the element type
//!   0  literal: length in the six high bits, or in the next 1 to 4 bytes | the bytes
//!   1  copy 4 to 11 bytes, offset of 11 bits     2, 3  copy 1 to 64 bytes, offset of 16 or 32 bits
//! ```

use super::budget::CHUNK_SIZE;
use super::kind::{Codec, CodecError};

/// The maximum distance of a copy. Encoders work in fragments of this size.
const HISTORY: usize = 64 * 1024;

/// A decoder for the elements that follow a block's length.
#[derive(Debug)]
pub(super) struct LargeBlock<'a> {
    stored: &'a [u8],
    /// The remaining output, by the block's declared size.
    left: usize,
    /// The remaining bytes of the current literal.
    literal: usize,
    /// The most recent output.
    recent: Vec<u8>,
}

impl<'a> LargeBlock<'a> {
    pub(super) fn new(stored: &'a [u8], size: usize) -> LargeBlock<'a> {
        LargeBlock {
            stored,
            left: size,
            literal: 0,
            recent: Vec::new(),
        }
    }

    /// Appends the next chunk, or nothing at the end of the block.
    pub(super) fn append_next(&mut self, plain: &mut Vec<u8>) -> Result<(), CodecError> {
        let old = self.recent.len().saturating_sub(HISTORY);
        self.recent.drain(..old);
        let start = self.recent.len();
        while self.recent[start..].len() < CHUNK_SIZE && !(self.stored.is_empty() && self.literal == 0) {
            let before = self.recent.len();
            if self.literal == 0 {
                self.decode_element()?;
            } else {
                let size = self.literal.min(CHUNK_SIZE);
                let bytes = self.take(size)?;
                self.recent.extend_from_slice(bytes);
                self.literal = self.literal.saturating_sub(size);
            }
            self.left = self
                .left
                .checked_sub(self.recent[before..].len())
                .ok_or_else(|| {
                    Codec::Snappy.corrupt("a block decompresses to more than its declared size")
                })?;
        }
        if self.recent.len() == start && self.left > 0 {
            return Err(Codec::Snappy.corrupt("a block decompresses to less than its declared size"));
        }
        plain.extend_from_slice(&self.recent[start..]);
        Ok(())
    }

    /// Reads a tag, and starts its literal or performs its copy.
    fn decode_element(&mut self) -> Result<(), CodecError> {
        let tag = self.read_le(1)?;
        let high = tag >> 2;
        let (size, offset) = match tag & 3 {
            0 => {
                let length = match high.checked_sub(59) {
                    None | Some(0) => high,
                    Some(length_bytes) => self.read_le(length_bytes)?,
                };
                self.literal = length.saturating_add(1);
                return Ok(());
            }
            1 => ((high & 7).saturating_add(4), ((tag >> 5) << 8) | self.read_le(1)?),
            2 => (high.saturating_add(1), self.read_le(2)?),
            _ => (high.saturating_add(1), self.read_le(4)?),
        };
        let from = if offset > 0 {
            self.recent.len().checked_sub(offset)
        } else {
            None
        };
        let from =
            from.ok_or_else(|| Codec::Snappy.corrupt("a copy refers to data outside the available history"))?;
        // The source of a copy may overlap its destination.
        for at in from..from.saturating_add(size) {
            self.recent.push(self.recent[at]);
        }
        Ok(())
    }

    fn read_le(&mut self, size: usize) -> Result<usize, CodecError> {
        let bytes = self.take(size)?;
        Ok(bytes
            .iter()
            .rev()
            .fold(0, |number, byte| (number << 8) | usize::from(*byte)))
    }

    fn take(&mut self, size: usize) -> Result<&'a [u8], CodecError> {
        let (taken, rest) = self
            .stored
            .split_at_checked(size)
            .ok_or_else(|| Codec::Snappy.corrupt("truncated block"))?;
        self.stored = rest;
        Ok(taken)
    }
}
