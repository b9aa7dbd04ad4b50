//! A raw snappy block of any size, piece by piece. The usual decoder wants room for all of a block at once, and a block
//! may give twenty times its own size; this one is slower and keeps what later parts may repeat.
//!
//! ```text
//! tag: two low bits say what follows
//!   0  literal: length in the six high bits, or in the 1 to 4 bytes behind | the bytes
//!   1  repeat 4 to 11 bytes, offset of 11 bits     2, 3  repeat 1 to 64 bytes, offset of 16 or 32 bits
//! ```

use super::budget::CHUNK_SIZE;
use super::kind::{Codec, CodecError};

/// How far back a repetition may point: encoders work in parts of this size.
const HISTORY: usize = 64 * 1024;

/// The parts of a block behind its length.
#[derive(Debug)]
pub(super) struct LargeBlock<'a> {
    stored: &'a [u8],
    /// What is still to come out, as the block says.
    left: usize,
    /// What is left of a literal.
    literal: usize,
    /// The newest output.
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

    /// Appends the next piece; nothing at the end.
    pub(super) fn append_next(&mut self, plain: &mut Vec<u8>) -> Result<(), CodecError> {
        let old = self.recent.len().saturating_sub(HISTORY);
        self.recent.drain(..old);
        let start = self.recent.len();
        while self.recent.len() - start < CHUNK_SIZE && !(self.stored.is_empty() && self.literal == 0) {
            let before = self.recent.len();
            if self.literal == 0 {
                self.decode_element()?;
            } else {
                let size = self.literal.min(CHUNK_SIZE);
                let bytes = self.take(size)?;
                self.recent.extend_from_slice(bytes);
                self.literal -= size;
            }
            self.left = self.left.checked_sub(self.recent.len() - before).ok_or_else(|| {
                Codec::Snappy.corrupt("a block decompresses to more than its declared size")
            })?;
        }
        if self.recent.len() == start && 0 < self.left {
            return Err(Codec::Snappy.corrupt("a block decompresses to less than its declared size"));
        }
        plain.extend_from_slice(&self.recent[start..]);
        Ok(())
    }

    /// Reads a tag, and repeats what it asks for.
    fn decode_element(&mut self) -> Result<(), CodecError> {
        let tag = self.read_le(1)?;
        let high = tag >> 2;
        let (size, offset) = match tag & 3 {
            0 => {
                self.literal = 1 + if high < 60 { high } else { self.read_le(high - 59)? };
                return Ok(());
            }
            1 => (4 + (high & 7), ((tag >> 5) << 8) | self.read_le(1)?),
            2 => (1 + high, self.read_le(2)?),
            _ => (1 + high, self.read_le(4)?),
        };
        let from = self.recent.len().checked_sub(offset).filter(|_| 0 < offset);
        let from =
            from.ok_or_else(|| Codec::Snappy.corrupt("a copy refers to data outside the available history"))?;
        // What is repeated may begin before its own end.
        for at in from..from + size {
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
